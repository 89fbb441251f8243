package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
)

// A flipped bit in a snapshot's metadata is either harmless or gets the snapshot rejected. It never
// changes a member's address or an index.
func TestDamagedMetaIsRefused(t *testing.T) {
	dir := t.TempDir()
	logger := slog.New(slog.DiscardHandler)
	snaps, err := openSnapshots(dir, datadir.Record{}, logger, &failStop{role: idle}, &space{dir: dir}, new(atomic.Uint64))
	require.NoError(t, err)
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "10.0.0.1:7600"},
		{ID: "n2", Address: "10.0.0.2:7600"}}}
	_, trans := raft.NewInmemTransport("")
	sink, err := snaps.Create(1, 90, 7, members, 4, trans)
	require.NoError(t, err)
	require.NoError(t, sink.(privateSink).writeLabel())
	require.NoError(t, sink.Close())
	list, err := snaps.List()
	if err != nil || len(list) != 1 {
		t.Fatalf("got %v, %v; want one snapshot", list, err)
	}
	want := list[0]
	path := filepath.Join(dir, datadir.SnapshotDir, want.ID, "meta.json")
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	refused := 0
	for bit := range len(good) * 8 {
		bad := append([]byte(nil), good...)
		bad[bit/8] ^= 1 << (bit % 8)
		overwrite(t, path, bad)
		list, err := snaps.List()
		if err != nil || len(list) == 0 {
			refused++
			continue
		}
		meta, content, err := snaps.Open(list[0].ID)
		if err != nil {
			refused++
			continue
		}
		content.Close()
		for _, got := range []*raft.SnapshotMeta{list[0], meta} {
			got.Peers = want.Peers // only used by an old version of snapshots
			if !reflect.DeepEqual(got, want) {
				t.Errorf("bit %d: %s is believed: %+v", bit, bad, got)
			}
		}
	}
	if refused < len(good) {
		t.Errorf("only %d of %d flipped bits were noticed", refused, len(good)*8)
	}
}

// A snapshot is replaced by newer ones between being listed and being opened.
func TestRemovedSnapshotIsNotCorruption(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	takeSnapshotOf(t, s, 5, 1)
	list, err := s.snaps.List()
	require.NoError(t, err)
	takeSnapshotOf(t, s, 6, 1)
	takeSnapshotOf(t, s, 7, 1)
	s.started.Store(new(raft.Raft))
	if _, _, err := s.snaps.Open(list[0].ID); !errors.Is(err, fs.ErrNotExist) || s.failStop.err() != nil {
		t.Fatalf("got %v, %v; want ErrNotExist, and a running storage", err, s.failStop.err())
	}
}

// A running node that cannot read its snapshot stops. Otherwise a follower that needs the snapshot
// would wait forever.
func TestDamagedSnapshotStopsTheNode(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	takeSnapshotOf(t, s, 5, 1)
	list, err := s.snaps.List()
	require.NoError(t, err)
	_, content, err := s.snaps.Open(list[0].ID)
	require.NoError(t, err)
	whole, err := io.ReadAll(content)
	if err != nil || len(whole) != int(list[0].Size) {
		t.Fatalf("%d bytes, want %d: %v", len(whole), list[0].Size, err)
	}
	content.Close()
	damageFile(t, filepath.Join(s.snaps.(privateSnapshots).path, list[0].ID, contentFile), 0)
	if _, _, err := s.snaps.Open(list[0].ID); err == nil || s.failStop.err() != nil {
		t.Fatal("before it runs it may go on from another:", err, s.failStop.err())
	}
	s.started.Store(new(raft.Raft))
	if _, _, err := s.snaps.Open(list[0].ID); !errors.Is(err, failure.ErrStorage) || s.failStop.err() == nil {
		t.Fatalf("got %v, %v; want ErrStorage, and a stopped storage", err, s.failStop.err())
	}
}

// The state machine gets the content after the label, or the reason why the label is invalid.
func TestRestoreSkipsTheLabel(t *testing.T) {
	label := func(size uint32) string {
		head := snapshotLabel(1, 2, 3, raft.Configuration{}, 4)[:len(labelMagic)+labelFixed-4]
		return string(binary.LittleEndian.AppendUint32(head, size)) + strings.Repeat("c", int(size))
	}
	for name, c := range map[string]struct{ content, state, err string }{
		"the largest label": {label(labelConfigurationMax) + "state", "state", "<nil>"},
		"too large":         {label(labelConfigurationMax+1) + "state", "", "a configuration of 1048577 bytes"},
		"bad magic":         {"x" + label(0), "", "bad magic"},
		"truncated":         {labelMagic, "", "unexpected EOF"},
	} {
		m := new(memoryFSM)
		err := storedFSM{FSM: m}.Restore(io.NopCloser(strings.NewReader(c.content)))
		if fmt.Sprint(m.state) != c.state || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: restored %.20q, %v", name, m.state, err)
		}
	}
}

// Raft starts from any valid snapshot. If there is none, the error names the newest.
func TestCheckSnapshots(t *testing.T) {
	dir := t.TempDir()
	s := writtenStorage(t, dir)
	older := saveSnapshot(t, s, 1, 1, strings.NewReader("a"))
	newer := saveSnapshot(t, s, 2, 1, strings.NewReader("b"))
	for _, id := range []string{newer, older} {
		if err := s.checkSnapshots(); err != nil {
			t.Errorf("while %s is valid: %v", id, err)
		}
		damageFile(t, filepath.Join(dir, datadir.SnapshotDir, id, contentFile), 0)
	}
	_, trans := raft.NewInmemTransport("n1")
	_, err := s.StartRaft(testRaft(), noopFSM{}, testTransport{trans})
	clustertest.WantError(t, err, "snapshot "+newer)
}

// overwrite is like os.WriteFile, but does not empty the file first, which makes ext4 write it to
// the disk immediately.
func overwrite(t *testing.T, path string, data []byte) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	require.NoError(t, err)
	_, err = file.Write(data)
	require.NoError(t, errors.Join(err, file.Truncate(int64(len(data))), file.Close()))
}
