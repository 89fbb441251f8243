package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"
)

// A release is the content of one platform's archive.
type release struct {
	version, architecture string
	commit                string    // "" if the binary was not built from a commit
	time                  time.Time // commit time
	files                 map[string][]byte
}

// readRelease reads an archive, whose files are all in the directory
// lockd_VERSION_linux_ARCHITECTURE.
func readRelease(archive string) (*release, error) {
	file, err := os.Open(archive)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	r := &release{files: map[string][]byte{}}
	for entries := tar.NewReader(unzipped); ; {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		folder, name := path.Split(header.Name)
		if r.files[name], err = io.ReadAll(entries); err != nil {
			return nil, err
		}
		if name == "lockd" {
			parts := strings.Split(strings.TrimSuffix(folder, "/"), "_")
			if len(parts) != 4 || parts[2] != "linux" {
				return nil, fmt.Errorf("%s: the directory is not lockd_VERSION_linux_ARCHITECTURE", header.Name)
			}
			r.version, r.time = parts[1], header.ModTime.UTC()
		}
	}
	return r, r.readProgram()
}

// readProgram reads the architecture and commit from the binary's build information.
func (r *release) readProgram() error {
	info, err := buildinfo.Read(bytes.NewReader(r.files["lockd"]))
	if err != nil {
		return fmt.Errorf("lockd: %w", err)
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "GOARCH":
			r.architecture = s.Value
		case "vcs.revision":
			r.commit = s.Value
		}
	}
	return nil
}
