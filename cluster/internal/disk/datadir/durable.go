package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/durable"
)

// MakePrivateDir durably creates dir, accessible only to its owner. If a power failure removed the
// directory after the node had made a promise, the node could make a second one.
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

// checkDir rejects a directory that does not belong to a node, before anything in it is changed:
// making /tmp private, for example, would lock out all other users. It accepts a nonexistent path,
// an empty directory, and a directory with an identity file.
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
		case StoreFile, VoteFile, ReserveFile, LogDir, SnapshotDir, retiredDir:
			part = name
		case "lost+found", AsideDir, AsideDir + TemporarySuffix:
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
		return failure.Damaged(fmt.Errorf("cluster: data directory %s has %s but no %s: part of it was lost; "+
			"restore it as it was when the node stopped, or "+failure.AdviceReplace, dir, part, IdentityFile))
	case other != "":
		return fmt.Errorf("cluster: data directory %s is not empty and does not belong to a node: it contains %q; %s",
			dir, other, anotherDir)
	}
	return nil
}

const anotherDir = "give the node its own directory, which is created if necessary (nothing was changed)"

// WriteDurably atomically replaces the file at path with data. After a crash, the file has either
// the old or the new contents. On success the new contents are durable.
func WriteDurably(path string, data []byte) error { return replace(durable.File{Path: path}, data) }

// replace replaces a private file of a data directory.
func replace(file durable.File, data []byte) error {
	file.Perm, file.Temporary = 0o600, file.Path+TemporarySuffix
	return RetryDescriptors(DescriptorTimeout, func() error { return file.Write(data) })
}

const (
	// descriptorPause is the delay between attempts.
	descriptorPause = 20 * time.Millisecond
	// DescriptorTimeout is the default retry timeout, for files that do not block log writes.
	DescriptorTimeout = 5 * time.Second
)

// RetryDescriptors runs op, and retries it for up to timeout while it fails because too many files
// are open, a temporary condition that says nothing about the disk. It sums its delays instead of
// reading the clock, so time during which the process was paused does not count.
func RetryDescriptors(timeout time.Duration, op func() error) error {
	err := op()
	for waited := time.Duration(0); waited < timeout && raftlog.OutOfDescriptors(err); waited += descriptorPause {
		time.Sleep(descriptorPause)
		err = op()
	}
	return err
}
