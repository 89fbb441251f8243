//go:build unix

package storage

import (
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// A write that fails for lack of file descriptors is retried, and the storage does not fail. If
// that lasts for the write timeout, the error explains why.
func TestWritesWaitForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Int32
		g := &failStop{role: idle, writeTimeout: time.Hour, onFail: func(error) { failed.Add(1) }}
		for _, none := range []error{syscall.EMFILE, syscall.ENFILE} {
			for what, do := range map[string]func(string, func() error) error{"write": g.write, "read": g.read} {
				tries := 0
				err := do(what, func() error {
					tries++
					if tries < 4 {
						return &os.PathError{Op: "open", Path: "x", Err: none}
					}
					return nil
				})
				if err != nil || g.err() != nil || failed.Load() != 0 {
					t.Fatalf("%s, %v: got %v, %v; want success without a failure", what, none, err, g.err())
				}
			}
		}
		g.writeTimeout = 100 * time.Millisecond
		err := g.write("append", func() error { return syscall.EMFILE })
		if !errors.Is(err, syscall.EMFILE) || !errors.Is(err, failure.ErrStorage) || g.err() == nil || failed.Load() != 1 {
			t.Fatalf("got %v, %v; want EMFILE as ErrStorage, and one failure", err, g.err())
		}
	})
}

// The node's own files are retried too: a promise, and snapshots that are written or read.
func TestFilesWaitForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		me, err := datadir.Open(dir, "n1")
		require.NoError(t, err)
		defer me.Close()
		g := &failStop{role: following}
		snaps, err := openSnapshots(dir, datadir.Record{}, slog.New(slog.DiscardHandler), g, &space{dir: dir},
			new(atomic.Uint64))
		require.NoError(t, err)
		_, trans := raft.NewInmemTransport("")
		id := ""
		for _, c := range []struct {
			what string
			do   func() error
		}{
			{"a promise", func() error { return me.Save(me.Record()) }},
			{"a snapshot", func() error {
				sink, err := snaps.Create(1, 5, 1, raft.Configuration{}, 1, trans)
				if err != nil {
					return err
				}
				id = sink.ID()
				return errors.Join(sink.(privateSink).writeLabel(), sink.Close())
			}},
			{"a snapshot that is read", func() error {
				_, content, err := snaps.Open(id)
				if err != nil {
					return err
				}
				return content.Close()
			}},
		} {
			release := useAllDescriptors(t)
			time.AfterFunc(60*time.Millisecond, release)
			if err := c.do(); err != nil || g.err() != nil {
				t.Errorf("%s: got %v, %v; want no error", c.what, err, g.err())
			}
			release()
		}
	})
}

// useAllDescriptors opens files until the process runs out of descriptors. release closes them.
func useAllDescriptors(t *testing.T) (release func()) {
	t.Helper()
	lift := setLimit(t, unix.RLIMIT_NOFILE, 64)
	var held []*os.File
	release = sync.OnceFunc(func() {
		for _, file := range held {
			_ = file.Close()
		}
		lift()
	})
	t.Cleanup(release)
	for {
		file, err := os.Open(os.DevNull)
		if raftlog.OutOfDescriptors(err) {
			return release
		}
		require.NoError(t, err)
		held = append(held, file)
	}
}
