// Package durable replaces files: atomically, durably, and only with content that has been
// verified.
package durable

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// A File describes how a file is replaced.
type File struct {
	Path string
	Perm fs.FileMode
	// Temporary is where the new content is written, for a directory with a single writer, in which
	// crashes must not accumulate files. The default is a new, hidden file next to Path.
	Temporary string
	// Verify reads the new content back, and can reject it. It is nil if the caller has checked the
	// content, or cannot interpret it.
	Verify func(io.Reader) error
	// Before is called before each step, so that tests can fail there. It may be nil.
	Before func(step string) error
}

// Write replaces the file at path with data: see File.Replace.
func Write(path string, data []byte, perm fs.FileMode) error {
	return File{Path: path, Perm: perm}.Write(data)
}

// Write is Replace for content that is in memory.
func (f File) Write(data []byte) error {
	return f.Replace(func(to io.Writer) error {
		_, err := to.Write(data)
		return err
	})
}

// Replace writes a temporary file, fsyncs and verifies it, and only then renames it to f.Path.
// After an error or a crash, f.Path has its old content, or all of the new, verified one.
func (f File) Replace(write func(io.Writer) error) error {
	var file *os.File
	renamed := false
	defer func() {
		if file != nil && !renamed {
			_ = file.Close()
			_ = os.Remove(file.Name()) // it might have filled the disk
		}
	}()
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"create", func() (err error) {
			file, err = f.create()
			return err
		}},
		{"write", func() error { return write(file) }},
		{"sync", func() error { return file.Sync() }},
		{"verify", func() error { return cmp.Or(f.verify(file), file.Close()) }},
		{"rename", func() error {
			err := os.Rename(file.Name(), f.Path)
			renamed = err == nil
			return err
		}},
		{"sync directory", func() error { return SyncDirectory(filepath.Dir(f.Path)) }},
	} {
		if f.Before != nil {
			if err := f.Before(step.name); err != nil {
				return err
			}
		}
		if err := step.run(); err != nil {
			return err
		}
	}
	return nil
}

func (f File) create() (*os.File, error) {
	if f.Temporary != "" {
		return os.OpenFile(f.Temporary, os.O_CREATE|os.O_TRUNC|os.O_RDWR, f.Perm)
	}
	file, err := os.CreateTemp(filepath.Dir(f.Path), "."+filepath.Base(f.Path)+".*.tmp")
	if err != nil {
		return nil, err
	}
	return file, file.Chmod(f.Perm)
}

func (f File) verify(file *os.File) error {
	//fault:replace-without-verifying true
	if f.Verify == nil {
		return nil
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return f.Verify(file)
}

// WriteVerified is for a destination that cannot be read back: verify reads the content while write
// sends it there. It returns the error of write, or otherwise that of verify. The caller must then
// discard what was written.
func WriteVerified(to io.Writer, write func(io.Writer) error, verify func(io.Reader) error) error {
	r, w := io.Pipe()
	defer w.Close() // even if write panics
	verified := make(chan error, 1)
	go func() {
		err := verify(r)
		_, _ = io.Copy(io.Discard, r) // so that a rejection does not fail write
		verified <- err
	}()
	err := write(io.MultiWriter(to, w))
	w.Close()
	return cmp.Or(err, <-verified)
}

// SyncDirectory fsyncs a directory, where the operating system supports that.
func SyncDirectory(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); err != nil && !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, fs.ErrInvalid) {
		return err
	}
	return nil
}
