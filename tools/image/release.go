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

// A release is what an archive for one platform has.
type release struct {
	version, architecture string
	commit                string    // "" if the program was not built from a commit
	time                  time.Time // of the commit
	files                 map[string][]byte
}

// readRelease reads an archive. Everything is in one folder, lockd_VERSION_linux_ARCHITECTURE.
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
				return nil, fmt.Errorf("%s: the folder is not lockd_VERSION_linux_ARCHITECTURE", header.Name)
			}
			r.version, r.time = parts[1], header.ModTime.UTC()
		}
	}
	return r, r.readProgram()
}

// readProgram asks the program itself what it is for, and made from.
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
