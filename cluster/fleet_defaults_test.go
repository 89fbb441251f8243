package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// The replicas of one host have distinct directories, which do not depend on the host's address.
func TestDefaultDirNames(t *testing.T) {
	dirOf := func(name, listen, advertise string) string {
		c := Config{Voters: 3, Join: []string{"127.0.0.1:7600"}, Listen: listen, Advertise: advertise}
		require.NoError(t, c.SetDefaults(t.Context(), name))
		return c.DataDir
	}
	require.Equal(t, dirOf("", "0.0.0.0:7600", "10.0.0.2:7600"), dirOf("", ":7600", "10.0.0.1:7600"),
		"the directory depends on the advertised address")
	seen := make(map[string]bool)
	for _, node := range [][2]string{
		{"", ":7600"}, {"", ":7601"}, {"", "127.0.0.1:7600"}, {"", "127.0.0.2:7600"}, {"", "[::1]:7600"},
		{"a/b", ":7600"}, {"a-b", ":7600"}, {"", "127.0.0.1:0"}, {"", "127.0.0.1:0"},
	} {
		dir := dirOf(node[0], node[1], "10.0.0.1:7600")
		require.False(t, seen[dir], "%q shares %s with another node", node, dir)
		seen[dir] = true
	}
}

// usedDefaultDir returns the configuration of a stopped member with a default directory, and a
// function that undoes all changes to that.
func usedDefaultDir(t *testing.T) (c Config, reset func()) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	w.grant("poison")
	require.NoError(t, a.raft.Snapshot().Error())
	used := a.cfg.DataDir
	c = Config{ID: a.cfg.ID, DataDir: filepath.Join(t.TempDir(), "default"), Listen: a.address, ClusterKey: w.key,
		Voters: 3, Join: []string{a.address}, Logger: slog.New(slog.DiscardHandler), Wiring: w.wiring}
	c.defaults.dir = c.DataDir
	w.kill(a)
	return c, func() {
		require.NoError(t, os.RemoveAll(c.DataDir))
		clustertest.CopyDir(t, used, c.DataDir)
	}
}

// openOnce opens and closes a node, and reports whether it has set its directory aside.
func openOnce(c Config) (aside bool, err error) {
	n, err := openNode(c, testHooks{})
	if err == nil {
		err = n.Abort()
	}
	_, missing := os.Stat(filepath.Join(c.DataDir, datadir.AsideDir))
	return missing == nil, err
}

func inDir(t *testing.T, c Config, pattern string) string {
	paths, _ := filepath.Glob(filepath.Join(c.DataDir, pattern))
	require.Len(t, paths, 1, fmt.Sprint(pattern, " matches ", paths))
	return paths[0]
}

func essentialFiles() []string {
	return []string{"identity.json", "vote", "raft.db", "log/0*", "snapshots/*/meta.json", "snapshots/*/state.bin"}
}

func TestDamageIsSetAside(t *testing.T) { bubble.Test(t, testDamageIsSetAside) }

func testDamageIsSetAside(t *testing.T) {
	c, reset := usedDefaultDir(t)
	check := func(what string, want bool) {
		if aside, err := openOnce(c); aside != want || errors.Is(err, ErrRetired) != want {
			t.Errorf("%s: set aside is %v, with the error %v", what, aside, err)
		} else if _, err := openOnce(c); err != nil {
			t.Errorf("%s: the next start: %v", what, err)
		}
	}
	for _, file := range essentialFiles() {
		for how, damage := range map[string]func(path string) error{
			"deleted":   os.Remove,
			"emptied":   func(path string) error { return os.Truncate(path, 0) },
			"truncated": func(path string) error { return os.Truncate(path, 100) },
			"garbled": func(path string) error {
				data, err := os.ReadFile(path)
				return errors.Join(err, os.WriteFile(path, bytes.Repeat([]byte("?"), len(data)), 0o600))
			},
		} {
			reset()
			require.NoError(t, damage(inDir(t, c, file)))
			check(file+" "+how, file != "raft.db") // the vote file repairs it
		}
	}
	// The last is what a crash leaves while the directory is being set aside.
	for _, lost := range [][]string{{"log"}, {"snapshots"}, {"identity.json", "log", "raft.db"}} {
		reset()
		require.NoError(t, os.Mkdir(filepath.Join(c.DataDir, "retired"), 0o700))
		for _, name := range lost {
			require.NoError(t, os.RemoveAll(inDir(t, c, name)))
		}
		check(fmt.Sprint(lost, " deleted"), true)
	}
}

// A mistake or a bug hits every replica, and must not cost the fleet its log. Nor must a problem of
// the host.
//
//fault:any-error-sets-directory-aside
func TestOnlyDamageIsSetAside(t *testing.T) { bubble.Test(t, testOnlyDamageIsSetAside) }

func testOnlyDamageIsSetAside(t *testing.T) {
	c, reset := usedDefaultDir(t)
	check := func(what string, c Config, advice string) {
		if aside, err := openOnce(c); aside || !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("%s: set aside is %v, with the error %v", what, aside, err)
		}
		reset()
	}
	reset()
	renamed := c
	renamed.ID = "other"
	check("another ID", renamed, "the same ID at every start")
	changeFormat(t, c.DataDir)
	_, err := openOnce(c)
	require.NotContains(t, fmt.Sprint(err), "delete", "the data is intact")
	check("another format", c, "lockd snapshot save --data-dir")
	makeUnrestorable(t, inDir(t, c, "snapshots/*"), "poison")
	check("a bug", c, "#recover-from-a-bug")
	for _, file := range essentialFiles() {
		path := inDir(t, c, file)
		require.NoError(t, errors.Join(os.Remove(path), os.Symlink(path, path))) // even root cannot open that
		check(file+" is unreadable", c, syscall.ELOOP.Error())
	}
}

// What a clean exit leaves behind does not stop a build with another format.
func TestRecordOfAnotherFormat(t *testing.T) { bubble.Test(t, testRecordOfAnotherFormat) }

func testRecordOfAnotherFormat(t *testing.T) {
	c, reset := usedDefaultDir(t)
	reset()
	dir, err := datadir.OpenDefault(c.DataDir)
	require.NoError(t, err)
	last := datadir.Record{Ref: member.Ref{ID: c.ID}}
	require.NoError(t, errors.Join(dir.Clear(last, []member.Ending{{Cluster: member.ClusterID{1}}}), dir.Close()))
	changeFormat(t, c.DataDir)
	_, err = openOnce(c)
	require.NoError(t, err)
}

func changeFormat(t *testing.T, dir string) {
	record, err := datadir.ReadIdentity(dir)
	require.NoError(t, err)
	record.Version++
	body, err := json.Marshal(record)
	require.NoError(t, err)
	sum := crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))
	text := fmt.Appendf(nil, `{"identity":%s,"crc32c":"%08x"}`, body, sum)
	require.NoError(t, os.WriteFile(filepath.Join(dir, datadir.IdentityFile), text, 0o600))
}

// A node that gives up its directory's contents does not set aside those of another.
func TestSetAsideSparesAnotherDirectory(t *testing.T) {
	bubble.Test(t, testSetAsideSparesAnotherDirectory)
}

func testSetAsideSparesAnotherDirectory(t *testing.T) {
	c, _ := usedDefaultDir(t)
	n, err := Open(c)
	require.NoError(t, err)
	requireUntouched := clustertest.ReplaceDir(t, c.DataDir, t.TempDir())
	pilotedNode{n}.SetAside(errors.New("it is a copy"))
	require.ErrorContains(t, n.Abort(), "is not the one that the node opened")
	requireUntouched()
}

// A node that has guessed the wrong one of its addresses forms its cluster at the listed one. It
// keeps that when it restarts while discovery fails.
//
//fault:guess-stays
func TestGuessedAddressIsCorrected(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	testGuess(t, "")
	testGuess(t, t.TempDir())
}

func testGuess(t *testing.T, dir string) {
	_, port, _ := net.SplitHostPort(porttest.Address(t))
	listed, wrong := net.JoinHostPort("127.0.0.1", port), net.JoinHostPort("127.0.0.2", port)
	given := Config{
		DataDir: dir,
		Voters:  3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{listed}, nil },
	}
	c := given
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.Advertise, c.defaults.guess.address = wrong, wrong // this host might have no second network
	run := func() error {
		require.NoError(t, c.SetDefaults(t.Context(), ""))
		n, err := Open(c)
		require.NoError(t, err)
		defer n.Abort()
		return n.WaitHealthy(t.Context())
	}
	require.ErrorIs(t, run(), ErrRetired)
	require.NoError(t, run())
	assert.Equal(t, listed, c.Advertise, "the corrected address")

	c = given
	c.Discover = func(context.Context) ([]string, error) { return nil, context.DeadlineExceeded }
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	assert.Equal(t, listed, c.Advertise, "the address after a restart")
}

// The only voter moves to a host with two networks, and commits its guess before it is listed.
func TestOnlyVoterCorrectsItsGuess(t *testing.T) {
	_, port, _ := net.SplitHostPort(porttest.Address(t))
	listed, wrong := net.JoinHostPort("127.0.0.1", port), net.JoinHostPort("127.0.0.2", port)
	c := Config{
		DataDir: t.TempDir(), Advertise: wrong,
		Voters: 3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{wrong}, nil },
	}
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.defaults.guess = &guess{address: wrong} // unconfirmed, because it is no interface's address
	n, err := Open(c)
	require.NoError(t, err)
	defer n.Abort()
	require.NoError(t, n.WaitHealthy(t.Context()))

	pilotedNode{n}.correctGuess([]string{listed})
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	assert.Equal(t, listed, c.Advertise, "the corrected address")
}

// Otherwise a change in DNS would restart the only voter of a working cluster.
//
//fault:listed-guess-is-corrected
func TestListedGuessIsKept(t *testing.T) {
	own := porttest.Address(t)
	_, port, _ := net.SplitHostPort(own)
	c := Config{
		DataDir: t.TempDir(), Advertise: own,
		Voters: 3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{own}, nil },
	}
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.defaults.guess = &guess{address: own}
	n, err := Open(c)
	require.NoError(t, err)
	defer n.Abort()
	require.NoError(t, n.WaitHealthy(t.Context()))

	pilotedNode{n}.correctGuess([]string{net.JoinHostPort("127.0.0.2", port)})
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	require.Equal(t, own, c.Advertise)
}
