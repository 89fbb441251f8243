package cluster

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// image copies a node's data directory as a power failure would leave it.
func (w *testCluster) image(c *testNode) string {
	w.t.Helper()
	to := filepath.Join(w.t.TempDir(), "image")
	require.NoError(w.t, os.CopyFS(to, os.DirFS(filepath.Join(w.dir, c.id))))
	return to
}

// salvage saves a backup from a data directory and returns its state. The directory must not
// change.
func salvage(t *testing.T, dir string) (state *fsm.State, damage error) {
	t.Helper()
	before := filesIn(t, dir)
	var file bytes.Buffer
	salvaged, err := backup.SaveDataDir(dir, &file)
	require.NoError(t, err)
	if filesIn(t, dir) != before {
		t.Errorf("%s has changed", dir)
	}
	_, state, err = backup.Read(&file)
	require.NoError(t, err)
	return state, salvaged.Damage
}

// filesIn returns the names and contents of all files.
func filesIn(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		all.WriteString(path)
		all.Write(data)
		return err
	})
	require.NoError(t, err)
	return all.String()
}

func bytesOf(t *testing.T, state *fsm.View) []byte {
	t.Helper()
	var b bytes.Buffer
	_, err := state.WriteBackup(&b)
	require.NoError(t, err)
	return b.Bytes()
}

// A node dies while writing an entry, with or without an earlier snapshot. The backup has
// everything that the node had, plus that entry's lock, which may have been granted because the
// other nodes may have stored it too.
func TestSaveDataDir(t *testing.T) { bubble.Test(t, testSaveDataDir) }

func testSaveDataDir(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	p := w.open(a, 1000*testTimeout)
	for i, name := range []string{"first", "second", "third"} {
		if i == 1 {
			require.NoError(t, a.raft.Snapshot().Error())
		}
		w.do(a, p.acquire(name+" before", api.Forever))
		a.disk.Lock()
		last := w.submit(a, p.acquire(name, api.Forever))
		w.until("the entry to be written", a.writing.Load)
		dir := w.image(a)
		a.disk.Unlock()
		granted := last.response().result
		state, damage := salvage(t, dir)
		if damage != nil || !bytes.Equal(bytesOf(t, state.View()), bytesOf(t, a.machine.View())) {
			t.Errorf("%s: the disk has token %v, the node has granted %v; %v", name, state.LastToken(), granted.Token, damage)
		}
	}
}

// While a node runs, its directory changes: a backup from it could lack what the node is about to
// grant.
func TestSaveDataDirOfARunningNode(t *testing.T) { bubble.Test(t, testSaveDataDirOfARunningNode) }

func testSaveDataDirOfARunningNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	if _, err := backup.SaveDataDir(filepath.Join(w.dir, "a"), new(bytes.Buffer)); err == nil ||
		!strings.Contains(err.Error(), "its node is running") {
		t.Errorf("got %v; want an error with %q", err, "its node is running")
	}
}

// A newer build's log is intact, so a recovery must not continue without it.
func TestNewerDataDirIsNotDamaged(t *testing.T) { bubble.Test(t, testNewerDataDirIsNotDamaged) }

func testNewerDataDirIsNotDamaged(t *testing.T) {
	lost := newTestCluster(t, 1, nil)
	a := lost.leader()
	raise := api.AppendCommand(fsm.AppendEntryHeader(nil), &api.Command{Op: api.OpLevel, Level: api.LevelLatest + 1})
	a.raft.Apply(fsm.SealEntry(raise, api.Term(a.raft.CurrentTerm()), 0, 0, fsm.Check{}, 1), 0)
	<-a.Done()
	require.ErrorIs(t, a.Err(), ErrLevel)
	lost.kill(a)
	dir := lost.image(a)

	_, level := backup.StateOfDataDir(dir)
	require.Equal(t, api.LevelLatest+1, level)
	err := pilotedNode{newTestCluster(t, 1, nil).leader().Node}.restoreFrom(t.Context(), dir)
	require.ErrorIs(t, err, ErrLevel)
	require.NotContains(t, err.Error(), "--no-backup")
}

// Everything that does not depend on a directory's damaged part is saved, and the damage is
// reported.
func TestSaveDamagedDataDir(t *testing.T) { bubble.Test(t, testSaveDamagedDataDir) }

func testSaveDamagedDataDir(t *testing.T) {
	w := newClusterIn(t, 1971) // without a floor, only grants move the counter
	a := w.leader()
	p := w.open(a, 1000*testTimeout)
	early := w.do(a, p.acquire("early", api.Forever)).Token
	require.NoError(t, a.raft.Snapshot().Error())
	late := w.do(a, p.acquire("late", api.Forever)).Token
	w.kill(a)
	for _, c := range []struct {
		name    string
		damaged []string
		has     api.Token
		whole   bool
	}{
		{"nothing", nil, late, true},
		{"the snapshot, which the log makes up for", []string{"snapshots/*/state.bin"}, late, true},
		{"the log", []string{"log/*.log"}, early, false},
		{"both", []string{"snapshots/*/state.bin", "log/*.log"}, 0, false},
	} {
		dir := w.image(a)
		for _, pattern := range c.damaged {
			files, err := filepath.Glob(filepath.Join(dir, pattern))
			if err != nil || len(files) == 0 {
				t.Fatalf("got %v, %v; want some files", files, err)
			}
			for _, path := range files {
				require.NoError(t, os.Truncate(path, 40))
			}
		}
		if c.has == 0 {
			_, err := backup.SaveDataDir(dir, new(bytes.Buffer))
			require.ErrorContains(t, err, "--no-backup", c.name)
			continue
		}
		if state, damage := salvage(t, dir); state.LastToken() != c.has || (damage == nil) != c.whole {
			t.Errorf("%s: the last token is %v, not %v; %v", c.name, state.LastToken(), c.has, damage)
		}
	}
}
