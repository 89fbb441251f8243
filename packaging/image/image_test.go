// Package image tests the container image that the script build writes.
package image

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// TestImage builds the image from the source, as a release does, and runs it. It needs root, crun,
// skopeo and ip (.ci/deps image).
func TestImage(t *testing.T) {
	archive := pack(t, runtime.GOARCH, "./cmd/lockd")
	file := build(t, archive)
	if command(t, "sha256sum", file)[:64] != command(t, "sha256sum", build(t, archive))[:64] {
		t.Error("the same archive has given two different images")
	}
	t.Run("formats", func(t *testing.T) { testFormats(t, file, runtime.GOARCH) })
	t.Run("other platform", func(t *testing.T) {
		other := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
		testFormats(t, build(t, pack(t, other, "./packaging/image/testdata/empty.go")), other)
	})

	i := unpack(t, file)
	t.Run("alone", i.testAlone)
	t.Run("without settings", i.testWithoutSettings)
	t.Run("root-owned volume", i.testRootOwnedVolume)
	t.Run("memory", i.testMemory)
	t.Run("host settings", i.testHostSettings)
	t.Run("compose", i.testCompose)
}

// pack builds a program and returns an archive laid out like a release's.
func pack(t *testing.T, architecture, program string) string {
	t.Helper()
	dir, name := t.TempDir(), "lockd_0.0.0_linux_"+architecture
	build := exec.Command("go", "build", "-C", "../..", "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w", "-o",
		filepath.Join(dir, name, "lockd"), program)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+architecture)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	for _, license := range []string{"LICENSE", "LICENSES"} {
		command(t, "cp", "../../LICENSE", filepath.Join(dir, name, license))
	}
	command(t, "tar", "-czf", filepath.Join(dir, name+".tar.gz"), "-C", dir, name)
	return filepath.Join(dir, name+".tar.gz")
}

// build returns the path of a new image.
func build(t *testing.T, archive string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "image.tar")
	command(t, "./build", archive, file)
	return file
}

// testFormats has Podman's library read the image as an OCI layout, and as Docker's classic image
// store does.
func testFormats(t *testing.T, file, architecture string) {
	for _, from := range []string{"oci-archive:" + file, "docker-archive:" + file + ":localhost/lockd:0.0.0"} {
		got := strings.TrimSpace(command(t, "skopeo", "inspect", "--format={{.Os}}/{{.Architecture}}", from))
		if want := "linux/" + architecture; got != want {
			t.Errorf("%s is for %s, want %s", from, got, want)
		}
		command(t, "skopeo", "copy", "--insecure-policy", from,
			"docker-archive:"+filepath.Join(t.TempDir(), "copy.tar")+":lockd:copy")
	}
}

// unpack unpacks an image's files and configuration.
func unpack(t *testing.T, file string) *unpacked {
	t.Helper()
	dir := t.TempDir()
	command(t, "tar", "-xf", file, "-C", dir)
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	all, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	image, err := index.Image(all.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	i := &unpacked{config: config.Config, root: t.TempDir()}
	for _, mountPoint := range []string{"proc", "dev", "sys", "key"} { // an engine creates these too
		if err := os.Mkdir(filepath.Join(i.root, mountPoint), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	tar := exec.Command("tar", "-xp", "--same-owner", "--numeric-owner", "-C", i.root)
	tar.Stdin = mutate.Extract(image)
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	return i
}

// command runs a program that must succeed.
func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	var output bytes.Buffer
	c := exec.Command(name, args...)
	c.Stdout, c.Stderr = &output, &output
	if err := c.Run(); err != nil {
		t.Fatalf("%v: got %v\n%s\nwant no error", c.Args, err, &output)
	}
	return output.String()
}
