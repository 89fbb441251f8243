package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// MakePrivateDir creates dir, readable by its owner only, so that it survives a power cut. If it
// vanished after the node had given a promise, the node could give another one.
func MakePrivateDir(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		parent := filepath.Dir(dir)
		if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
			if err := MakePrivateDir(parent); err != nil {
				return err
			}
		}
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := raftlog.SyncDir(parent); err != nil {
			return err
		}
	}
	return os.Chmod(dir, 0o700)
}

// checkDir refuses a directory that is not a node's own, before anything in it is changed: making
// /tmp private, for example, would lock out everybody else. It accepts a path that does not exist,
// an empty directory, and one with an identity file.
func checkDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("cluster: data directory: %w", err)
	case !info.IsDir():
		return fmt.Errorf("cluster: data directory %s is not a directory: %s", dir, anotherDir)
	}
	list, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("cluster: data directory: %w", err)
	}
	part, other := "", ""
	for _, entry := range list {
		switch name := entry.Name(); name {
		case IdentityFile:
			_, err := ReadIdentity(dir)
			return err
		case StoreFile, VoteFile, ReserveFile, LogDir, SnapshotDir:
			part = name
		case "lost+found":
		case LockFile, IdentityFile + TemporarySuffix: // left by a node that crashed before it had an identity
			if !entry.Type().IsRegular() {
				other = name
			}
		default:
			other = name
		}
	}
	switch {
	case part == StoreFile || part != "" && other == "":
		return fmt.Errorf("cluster: data directory %s has %s but no %s: part of it was lost; "+
			"put that back as it was when the node stopped, or "+failure.AdviceStaysOut, dir, part, IdentityFile)
	case other != "":
		return fmt.Errorf("cluster: data directory %s is not a node's, and not empty: it has %q, for one; %s", dir, other, anotherDir)
	}
	return nil
}

const anotherDir = "give the node a directory of its own, which is made if it is not there (nothing was changed)"

// WriteDurably replaces the file at path by data. After a crash at any point the file has either the
// old or the new content; after nil it has the new one.
func WriteDurably(path string, data []byte) error { return writeDurably(path, data, nil) }

// writeDurably is WriteDurably with a hook before each step, for tests.
func writeDurably(path string, data []byte, before func(step string) error) error {
	var file *os.File
	defer func() { _ = file.Close() }()
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"create", func() error {
			return RetryDescriptors(DescriptorTimeout, func() (err error) {
				file, err = os.OpenFile(path+TemporarySuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
				return err
			})
		}},
		{"write", func() error { _, err := file.Write(data); return err }},
		{"sync", func() error { return file.Sync() }},
		{"rename", func() error { return os.Rename(path+TemporarySuffix, path) }},
		{"sync directory", func() error {
			return RetryDescriptors(DescriptorTimeout, func() error { return raftlog.SyncDir(filepath.Dir(path)) })
		}},
	} {
		if before != nil {
			if err := before(step.name); err != nil {
				return err
			}
		}
		if err := step.run(); err != nil {
			return err
		}
	}
	return nil
}

const (
	// descriptorPause is the time between two attempts.
	descriptorPause = 20 * time.Millisecond
	// DescriptorTimeout is the usual timeout, for files on which no write to the log waits.
	DescriptorTimeout = 5 * time.Second
)

// RetryDescriptors runs op, and repeats it while it fails because too many files are open. That is
// temporary, and says nothing about the disk. It gives up after timeout. It counts its pauses
// instead of using the clock, so that time during which the process was stopped does not count.
func RetryDescriptors(timeout time.Duration, op func() error) error {
	err := op()
	for waited := time.Duration(0); waited < timeout && raftlog.OutOfDescriptors(err); waited += descriptorPause {
		time.Sleep(descriptorPause)
		err = op()
	}
	return err
}
