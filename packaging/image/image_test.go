package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// TestImage builds the image from the source, as a release does, and runs it. It needs root, crun,
// skopeo and ip (.ci/deps image).
func TestImage(t *testing.T) {
	archives := []string{pack(t, runtime.GOARCH, "../..", "./cmd/lockd")}
	for _, other := range []string{"amd64", "arm64"} {
		if other != runtime.GOARCH { // never runs here, so any program will do
			archives = append(archives, pack(t, other, ".", "."))
		}
	}
	file, again := filepath.Join(t.TempDir(), "image.tar"), filepath.Join(t.TempDir(), "image.tar")
	for _, to := range []string{file, again} {
		if err := build(to, archives); err != nil {
			t.Fatal(err)
		}
	}
	if command(t, "sha256sum", file)[:64] != command(t, "sha256sum", again)[:64] {
		t.Error("the same archives have given two images")
	}
	t.Run("skopeo", func(t *testing.T) { testFormats(t, file) })

	i := unpack(t, file)
	t.Run("alone", i.testAlone)
	t.Run("without settings", i.testWithoutSettings)
	t.Run("root-owned volume", i.testRootOwnedVolume)
	t.Run("memory", i.testMemory)
	t.Run("host settings", i.testHostSettings)
	t.Run("compose", i.testCompose)
}

// pack builds a program and returns an archive laid out like a release's.
func pack(t *testing.T, architecture, module, program string) string {
	t.Helper()
	dir, name := t.TempDir(), "lockd_0.0.0_linux_"+architecture
	build := exec.Command("go", "build", "-C", module, "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w", "-o",
		filepath.Join(dir, name, "lockd"), program)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+architecture)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, license := range []string{"LICENSE", "LICENSES"} {
		command(t, "cp", "../../LICENSE", filepath.Join(dir, name, license))
	}
	command(t, "tar", "-czf", filepath.Join(dir, name+".tar.gz"), "-C", dir, name)
	return filepath.Join(dir, name+".tar.gz")
}

// testFormats has Podman's library read both manifests for each platform.
func testFormats(t *testing.T, file string) {
	for _, architecture := range []string{"amd64", "arm64"} {
		for _, from := range []string{"oci-archive:" + file, "docker-archive:" + file + ":localhost/lockd:0.0.0-" +
			architecture} {
			command(t, "skopeo", "copy", "--insecure-policy", "--override-arch="+architecture, from,
				"docker-archive:"+filepath.Join(t.TempDir(), "copy.tar")+":lockd:copy")
		}
	}
}

// unpack unpacks the image for the host's platform.
func unpack(t *testing.T, file string) *unpacked {
	t.Helper()
	dir := t.TempDir()
	command(t, "tar", "-xf", file, "-C", dir)
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	// The only entry is the list of platforms.
	all, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	platforms, err := index.ImageIndex(all.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	list, err := platforms.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	var image v1.Image
	for _, m := range list.Manifests {
		if m.Platform.Architecture == runtime.GOARCH {
			image, err = platforms.Image(m.Digest)
		}
	}
	if err != nil || image == nil {
		t.Fatalf("no image for %s: %v", runtime.GOARCH, err)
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
		t.Fatalf("%v\n%s", err, out)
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
		t.Fatalf("%v: %v\n%s", c.Args, err, &output)
	}
	return output.String()
}
