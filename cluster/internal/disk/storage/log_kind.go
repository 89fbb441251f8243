package storage

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/lockd-io/lockd/cluster/internal/disk/boltlog"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/docs"
)

// A LogKind names a log store. Empty means WAL.
//
// A data directory records its store in the names of the log's files. One rename creates the log
// with those files, so no crash can leave a log without that record, or with a wrong one.
type LogKind string

// The log stores.
const (
	WAL    LogKind = "wal"    // package raftlog
	BoltDB LogKind = "boltdb" // package boltlog
)

// A logStore is an open log of either kind. raftlog.Log documents the methods.
type logStore interface {
	logFile
	Watch(func())
	MakeRoom() error
	Close() error
}

// storedKind returns the kind of the log at path, or "" if it has no files.
func storedKind(path string) LogKind {
	switch {
	case raftlog.Exists(path):
		return WAL
	case boltlog.Exists(path):
		return BoltDB
	default:
		return ""
	}
}

// Check returns an error if the data directory has a log of another kind. It only reads.
func (k LogKind) Check(dir string) error {
	wanted := cmp.Or(k, WAL)
	stored := storedKind(filepath.Join(dir, datadir.LogDir))
	//fault:other-log-store-accepted true
	if stored == "" || stored == wanted {
		return nil
	}
	return fmt.Errorf("its log store is %s, not %s (nothing was changed): set log-store to %s, "+
		"or see "+docs.At+"docs/operate/runbook.md#change-the-log-store", stored, wanted, stored)
}

func (k LogKind) create(path string, owner raftlog.Owner) error {
	if k == BoltDB {
		return boltlog.Create(path, owner)
	}
	return raftlog.Create(path, owner)
}

// open opens a log for writing. After an error, the log must not be used, or compared with nil.
func (k LogKind) open(path string, owner raftlog.Owner) (logStore, error) {
	if k == BoltDB {
		return boltlog.Open(path, owner)
	}
	return raftlog.Open(path, owner)
}

// readLog opens a log of either kind read-only; see raftlog.Read.
func readLog(path string, owner raftlog.Owner) (logStore, error) {
	if storedKind(path) == BoltDB {
		return boltlog.Read(path, owner)
	}
	return raftlog.Read(path, owner)
}
