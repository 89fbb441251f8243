package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

func mustIdentity(t *testing.T, dir, id string) *Identity {
	t.Helper()
	me, err := Open(dir, id)
	require.NoError(t, err)
	t.Cleanup(func() { me.Close() })
	return me
}

func TestIdentitySurvivesARestart(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "deep", "data")
	me := mustIdentity(t, dir, "n1")
	first := me.Record()
	if first.ID != "n1" || first.Instance == (member.Instance{}) || first.InUse() {
		t.Fatalf("got %+v; want n1 with an instance, and unused", first)
	}
	next := first
	next.Promised = member.Ref{ID: "n0", Instance: member.Instance{Hi: 1, Lo: 2}}
	next.Cluster = member.ClusterID{15: 7}
	next.InitialMembers = []InitialMember{{first.Ref, "10.0.0.1:1", 2, true},
		{member.Ref{ID: "n2", Instance: member.Instance{Hi: 3, Lo: 4}}, "10.0.0.2:1", 0, false}}
	require.NoError(t, me.Save(next))
	if id := me.Transport(); id.ID != "n1" || id.Cluster != [16]byte(next.Cluster) ||
		id.Instance != api.Nonce(first.Instance) {
		t.Fatalf("got %+v; want the same node, cluster and instance", id)
	}
	_, err := Open(dir, "n1")
	clustertest.WantError(t, err, "another process")
	require.NoError(t, me.Close())
	_, err = Open(dir, "n2")
	clustertest.WantError(t, err, `belongs to node "n1", not "n2"`)
	if got := mustIdentity(t, dir, "n1").Record(); !got.Equal(next) {
		t.Fatalf("%+v, want %+v", got, next)
	}
}

// A directory that does not belong to a node is left unchanged, including its mode.
func TestDirectoryWithOtherFilesIsRefused(t *testing.T) {
	dir := t.TempDir()
	at := func(names ...string) string { return filepath.Join(append([]string{dir}, names...)...) }
	others, mounted := at("others"), at("mounted")
	for _, path := range []string{others, at("mounted", "lost+found"), at("foreign"), at("locked", "lock"),
		at("lost", "log")} {
		require.NoError(t, os.MkdirAll(path, 0o755))
	}
	for _, path := range []string{at("file"), at("others", "notes"), at("foreign", IdentityFile)} {
		require.NoError(t, os.WriteFile(path, nil, 0o644))
	}
	for path, text := range map[string]string{
		at("file"): "is not a directory", at("file", "below"): "not a directory", others: `it contains "notes"`,
		at("foreign"): "damaged", at("locked"): `it contains "lock"`, at("lost"): "part of it was lost",
	} {
		before, _ := os.Lstat(path)
		_, err := Open(path, "n1")
		clustertest.WantError(t, err, text)
		if after, _ := os.Lstat(path); before != nil && after.Mode() != before.Mode() {
			t.Errorf("%s had mode %v and has %v", path, before.Mode(), after.Mode())
		}
	}
	if list, err := os.ReadDir(others); err != nil || len(list) != 1 {
		t.Errorf("got %v, %v; want only the file that was there", list, err)
	}
	mustIdentity(t, mounted, "n1").Close()
	require.NoError(t, os.WriteFile(at("mounted", "notes"), nil, 0o644))
	mustIdentity(t, mounted, "n1") // now it belongs to a node, and other files do not matter
}

func TestIdentityIsPrivate(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	mustIdentity(t, dir, "n1")
	clustertest.WantModes(t, dir)
}

// A crash before any step of a write leaves the old identity or the new one. After Save has
// returned, it is the new one.
func TestIdentityCrashes(t *testing.T) {
	crash := errors.New("crash")
	steps := []string{"create", "write", "sync", "verify", "rename", "sync directory"}
	for _, step := range steps {
		t.Run(step, func(t *testing.T) {
			dir := t.TempDir()
			me := mustIdentity(t, dir, "n1")
			before := me.Record()
			after := before
			after.Promised = member.Ref{ID: "n0", Instance: member.Instance{Hi: 1, Lo: 2}}
			reached := false
			me.Step = func(name string) error {
				if name == step {
					reached = true
					return crash
				}
				return nil
			}
			if err := me.Save(after); !errors.Is(err, crash) || !reached {
				t.Fatalf("got %v; want the injected crash", err)
			}
			if !me.Record().Equal(before) {
				t.Fatal("exposed a record that might not be on disk")
			}
			me.Step = nil
			if err := me.Save(after); !errors.Is(err, crash) {
				t.Fatal("went on after a write that failed:", err)
			}
			require.NoError(t, me.Close())
			// Unsynced data might be missing or garbage.
			if step == "write" || step == "sync" {
				require.NoError(t, os.WriteFile(filepath.Join(dir, IdentityFile+TemporarySuffix), []byte("rubb"), 0o600))
			}
			got := mustIdentity(t, dir, "n1").Record()
			if step == "sync directory" {
				before = after
			}
			if !got.Equal(before) {
				t.Fatalf("%+v, want %+v", got, before)
			}
		})
	}
}

// If the previous process died before it had synced the directory, the identity is synced before it
// is used.
func TestIdentityIsDurableWhenRead(t *testing.T) {
	dir, crash := t.TempDir(), errors.New("crash")
	require.NoError(t, mustIdentity(t, dir, "n1").Close())
	_, err := openIdentityAt(dir, "n1", func(name string) error {
		if name != "persist" {
			t.Error("a step of a write:", name)
		}
		return crash
	})
	if !errors.Is(err, crash) {
		t.Fatal("read without a flush:", err)
	}
	mustIdentity(t, dir, "n1") // the directory is not locked
}

func TestIdentityRefusesDamage(t *testing.T) {
	for name, damage := range map[string]struct {
		change func(string) string
		want   string
	}{
		"empty":         {func(string) string { return "" }, "damaged"},
		"other promise": {func(s string) string { return strings.Replace(s, `"id":""`, `"id":"n7"`, 1) }, "checksum"},
		"no json":       {func(s string) string { return s[1:] }, "damaged"},
		"version": {func(string) string {
			data, _ := encodeIdentity(Record{Version: api.FormatVersion ^ 1<<8, Ref: member.Ref{ID: "n1"}})
			return string(data)
		}, "from another build"},
		"no id": {func(string) string {
			data, _ := encodeIdentity(Record{Version: api.FormatVersion})
			return string(data)
		}, "node id"},
		"short instance": {func(string) string {
			body := `{"version":` + strconv.FormatUint(api.FormatVersion, 10) + `,"id":"n1","instance":"00"}`
			return `{"identity":` + body + `,"crc32c":"` + identityCheck([]byte(body)) + `"}`
		}, "hexadecimal"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, IdentityFile)
			require.NoError(t, mustIdentity(t, dir, "n1").Close())
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			changed := damage.change(string(data))
			if changed == string(data) {
				t.Fatal("nothing was damaged")
			}
			require.NoError(t, os.WriteFile(path, []byte(changed), 0o600))
			_, err = Open(dir, "n1")
			clustertest.WantError(t, err, damage.want)
		})
	}
}

func TestIdentityRefusesDirectories(t *testing.T) {
	_, err := Open(t.TempDir(), "a b")
	clustertest.WantError(t, err, "node id")

	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, StoreFile), nil, 0o600))
	for range 2 { // the refusal creates no identity
		_, err = Open(dir, "n1")
		clustertest.WantError(t, err, "part of it was lost")
	}

	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, err = Open(filepath.Join(file, "below"), "n1")
	clustertest.WantError(t, err, "data directory")
}

// A record that differs from the previous one in any field is written to disk.
func TestEveryFieldOfARecordCounts(t *testing.T) {
	changes := []func(*Record){
		func(r *Record) { r.Version++ },
		func(r *Record) { r.Instance.Lo++ },
		func(r *Record) { r.Cluster[0]++ },
		func(r *Record) { r.Promised.Instance.Lo++ },
		func(r *Record) { r.InitialMembers = []InitialMember{{}} },
		func(r *Record) { r.AwaitBackup = true },
		func(r *Record) { r.Last[0] = 1 },
		func(r *Record) { r.Established = true },
		func(r *Record) { r.Seen.Cluster[0]++ },
		func(r *Record) { r.Awaited.Token++ },
		func(r *Record) { r.Waivable++ },
		func(r *Record) { r.Retired = new(member.Retirement) },
		func(r *Record) { r.Previous.LastIndex++ },
		func(r *Record) { r.Address = "a:1" },
		func(r *Record) { r.Endings = []member.Ending{{}} },
	}
	for i, change := range changes {
		var changed Record
		change(&changed)
		if changed.Equal(Record{}) {
			t.Errorf("change %d is not noticed", i)
		}
	}
	if n := reflect.TypeFor[Record]().NumField(); n != len(changes) {
		t.Errorf("%d fields, and %d changes", n, len(changes))
	}
}

// The cluster starts at a level that every initial member supports, even if the oldest build is
// neither first nor last.
func TestRecordInitialLevel(t *testing.T) {
	for _, c := range []struct {
		known []api.Level
		want  api.Level
	}{
		{nil, api.LevelFirst},
		{[]api.Level{api.LevelLatest, api.LevelLatest, api.LevelLatest}, api.LevelLatest},
		{[]api.Level{api.LevelLatest, api.LevelFirst, api.LevelLatest}, api.LevelFirst},
		{[]api.Level{api.LevelLatest + 1}, api.LevelLatest},
	} {
		var r Record
		for _, known := range c.known {
			r.InitialMembers = append(r.InitialMembers, InitialMember{Level: known})
		}
		if got := r.InitialLevel(); got != c.want {
			t.Errorf("%v: got %d; want %d", c.known, got, c.want)
		}
	}
	begun := Record{InitialMembers: []InitialMember{{Level: api.LevelLatest, Added: true}, {Level: api.LevelLatest}}}
	if got := begun.InitialLevel(); got != api.LevelFirst {
		t.Errorf("after a member was added: got %d; want the first level", got)
	}
}

// At first the bootstrap node is the only voter. Half of the initial members are not a majority.
func TestFormed(t *testing.T) {
	for _, c := range []struct {
		added, founders int
		want            bool
	}{{1, 1, true}, {1, 2, false}, {2, 2, true}, {1, 3, false}, {2, 3, true}, {2, 4, false}, {3, 4, true}, {2, 5, false},
		{3, 5, true}, {0, 0, true}} {
		s := Record{InitialMembers: make([]InitialMember, c.founders)}
		for i := range c.added {
			s.InitialMembers[i].Added = true
		}
		if s.Formed() != c.want {
			t.Errorf("%d of %d: %v", c.added, c.founders, !c.want)
		}
	}
}

func TestUnreadableIdentityReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	me := mustIdentity(t, dir, "n1")
	invalid := me.Record()
	invalid.ID = ""
	require.Error(t, me.Save(invalid), "it was saved")
	_, err := ReadIdentity(dir)
	require.NoError(t, err)
}
