package main

import (
	"archive/tar"
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"path"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// user is the UID that distroless images conventionally use; typical hosts leave it unassigned. It
// is numeric so that an engine can verify that it is not root (Kubernetes' runAsNonRoot).
const user = 65532

//go:embed lockd.yaml
var settings []byte

// image returns the image of a release.
func (r *release) image() (v1.Image, error) {
	files, err := r.layer()
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files)), nil
	},
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: r.time}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		OS: "linux", Architecture: r.architecture, Created: created, Config: r.config(), RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{
		Layer: layer, History: v1.History{Created: created, CreatedBy: "packaging/image"},
	})
}

func (r *release) config() v1.Config {
	id := fmt.Sprintf("%d:%d", user, user)
	return v1.Config{
		User:       id,
		Entrypoint: []string{"/usr/bin/lockd"},
		Cmd:        []string{"serve"},
		// Set in the environment because --probe and custom commands need it too.
		Env:          []string{"PATH=/usr/bin", "LOCKD_CONFIG=/etc/lockd/lockd.yaml"},
		ExposedPorts: map[string]struct{}{"7600/tcp": {}, "7601/tcp": {}, "7601/udp": {}},
		Volumes:      map[string]struct{}{"/data": {}},
		WorkingDir:   "/data",
		Labels: map[string]string{
			"org.opencontainers.image.title":       "lockd",
			"org.opencontainers.image.description": "a distributed lock service",
			"org.opencontainers.image.url":         "https://github.com/lockd-io/lockd",
			"org.opencontainers.image.source":      "https://github.com/lockd-io/lockd",
			"org.opencontainers.image.documentation": "https://github.com/lockd-io/lockd/blob/main/" +
				"docs/operate/install.md#containers",
			"org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.version":  r.version,
			"org.opencontainers.image.revision": r.commit,
			"org.opencontainers.image.created":  r.time.Format(time.RFC3339),
		},
	}
}

// layer returns all files as a tar archive.
func (r *release) layer() ([]byte, error) {
	const docs = "usr/share/doc/lockd/"
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, entry := range []struct {
		name string // a trailing slash means a directory
		mode int64
		user int
		text []byte
	}{
		{"data/", 0o755, user, nil}, // a new volume gets this owner
		{"etc/", 0o755, 0, nil},
		{"etc/lockd/", 0o755, 0, nil},
		{"etc/lockd/lockd.yaml", 0o644, 0, settings},
		{"tmp/", 0o755, user, nil}, // for lockd dev; a node writes nothing there
		{"usr/", 0o755, 0, nil},
		{"usr/bin/", 0o755, 0, nil},
		{"usr/bin/lockd", 0o755, 0, r.files["lockd"]},
		{"usr/share/", 0o755, 0, nil},
		{"usr/share/doc/", 0o755, 0, nil},
		{docs, 0o755, 0, nil},
		{docs + "LICENSE", 0o644, 0, r.files["LICENSE"]},
		{docs + "LICENSES", 0o644, 0, r.files["LICENSES"]},
	} {
		header := &tar.Header{
			Typeflag: tar.TypeDir, Name: entry.name, Mode: entry.mode, Uid: entry.user, Gid: entry.user, ModTime: r.time,
			Format: tar.FormatPAX,
		}
		if entry.name[len(entry.name)-1] != '/' {
			if len(entry.text) == 0 {
				return nil, fmt.Errorf("%s is missing", path.Base(entry.name))
			}
			header.Typeflag, header.Size = tar.TypeReg, int64(len(entry.text))
		}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(entry.text); err != nil {
			return nil, err
		}
	}
	return layer.Bytes(), w.Close()
}
