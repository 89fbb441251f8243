// Command image builds a release's container image from its archives, one per platform:
//
//	image lockd_0.1.0_image.tar lockd_0.1.0_linux_amd64.tar.gz lockd_0.1.0_linux_arm64.tar.gz
//
// The image contains only the binary, its licenses and lockd.yaml: no shell and no user database.
// The output is reproducible.
//
// release.go reads an archive, image.go builds one platform's image, and layout.go writes all of
// them to a file that container engines can load.
package main

import (
	"fmt"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: image IMAGE.tar ARCHIVE.tar.gz...")
		os.Exit(64)
	}
	if err := build(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// build writes the image for the given archives, which must have the same version.
func build(to string, archives []string) error {
	var images []v1.Image
	var r *release
	for _, archive := range archives {
		next, err := readRelease(archive)
		if err != nil {
			return fmt.Errorf("%s: %w", archive, err)
		}
		if r != nil && r.version != next.version {
			return fmt.Errorf("%s has version %s, not %s", archive, next.version, r.version)
		}
		r = next
		image, err := r.image()
		if err != nil {
			return fmt.Errorf("%s: %w", archive, err)
		}
		images = append(images, image)
	}
	file, err := os.Create(to)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := write(file, "localhost/lockd:"+r.version, r.time, images); err != nil {
		return err
	}
	return file.Close()
}
