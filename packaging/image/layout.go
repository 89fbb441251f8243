package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// An archive is an OCI image layout in a tar file.
type archive struct {
	*tar.Writer
	time time.Time
}

func (a *archive) add(name string, content []byte) error {
	err := a.WriteHeader(&tar.Header{
		Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(content)), ModTime: a.time, Format: tar.FormatPAX,
	})
	if err == nil {
		_, err = a.Write(content)
	}
	return err
}

func blob(digest v1.Hash) string { return "blobs/" + digest.Algorithm + "/" + digest.Hex }

// write writes the images of several platforms under one name.
//
// Like `docker save`, it writes two manifests. Podman, containerd, skopeo, and Docker with the
// containerd image store read index.json. It has a single entry, because Podman rejects more, and
// that entry lists the platforms. Docker's older store reads only manifest.json, which allows one
// platform per name, so the names there have the platform as a suffix.
func write(to io.Writer, name string, at time.Time, images []v1.Image) error {
	a := &archive{tar.NewWriter(to), at}
	platforms := v1.ImageIndex(empty.Index)
	var manifest tarball.Manifest
	for _, image := range images {
		config, err := image.ConfigFile()
		if err != nil {
			return err
		}
		old, err := a.addImage(image)
		if err != nil {
			return err
		}
		old.RepoTags = []string{name + "-" + config.Architecture}
		manifest = append(manifest, *old)
		platforms = mutate.AppendManifests(platforms,
			mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	digest, err := platforms.Digest()
	if err != nil {
		return err
	}
	list, err := platforms.RawManifest()
	if err != nil {
		return err
	}
	index, err := mutate.AppendManifests(empty.Index,
		mutate.IndexAddendum{Add: platforms, Descriptor: v1.Descriptor{Annotations: map[string]string{
			"io.containerd.image.name":          name, // for Docker and containerd
			"org.opencontainers.image.ref.name": name, // for all other engines
		}}}).RawManifest()
	if err != nil {
		return err
	}
	old, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	for _, file := range []struct {
		name    string
		content []byte
	}{{blob(digest), list}, {"index.json", index}, {"manifest.json", old},
		{"oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`)}} {
		if err := a.add(file.name, file.content); err != nil {
			return err
		}
	}
	return a.Close()
}

// addImage adds an image's blobs and returns its entry for manifest.json.
func (a *archive) addImage(image v1.Image) (*tarball.Descriptor, error) {
	manifest, err := image.Manifest()
	if err != nil {
		return nil, err
	}
	digest, err := image.Digest()
	if err != nil {
		return nil, err
	}
	text, err := image.RawManifest()
	if err != nil {
		return nil, err
	}
	config, err := image.RawConfigFile()
	if err != nil {
		return nil, err
	}
	old := &tarball.Descriptor{Config: blob(manifest.Config.Digest)}
	for _, l := range manifest.Layers {
		layer, err := image.LayerByDigest(l.Digest)
		if err != nil {
			return nil, err
		}
		compressed, err := layer.Compressed()
		if err != nil {
			return nil, err
		}
		var content bytes.Buffer
		if _, err := content.ReadFrom(compressed); err != nil {
			return nil, fmt.Errorf("layer %v: %w", l.Digest, err)
		}
		if err := a.add(blob(l.Digest), content.Bytes()); err != nil {
			return nil, err
		}
		old.Layers = append(old.Layers, blob(l.Digest))
	}
	if err := a.add(blob(manifest.Config.Digest), config); err != nil {
		return nil, err
	}
	return old, a.add(blob(digest), text)
}
