//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/sample"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// These tests upgrade from the previous release to this tree, with one more feature level.

// builds returns the two programs. Each takes a complete build.
func builds(t *testing.T) (previous, next string) {
	kit.Large(t)
	return servers.PreviousRelease(t), servers.NextLevel(t)
}

// startWith starts a cluster whose nodes run these programs, in turn.
func (c *cluster) startWith(programs ...string) {
	for i, n := range c.nodes {
		n.Program = programs[i%len(programs)]
	}
	c.start()
}

// change restarts a node with another build.
func (n *node) change(program string) {
	n.t.Helper()
	n.terminate()
	n.Program = program
	n.start()
}

// storeSample has a build's command, and the previous release's Go client, store every kind of data
// through the first node.
func (c *cluster) storeSample(program string) *sample.Data {
	c.t.Helper()
	var data sample.Data
	service := c.nodes[0].service(program)
	service.Driver = servers.PreviousGoDriver(c.t)
	require.NoError(c.t, data.Store(c.t.Context(), service, sample.All...))
	return &data
}

// service returns the node as a build's command sees it.
func (n *node) service(program string) sample.Service {
	return sample.Service{Program: program, Address: n.Address}
}

// requireSample checks that the node, and its own build's command, report the data as stored.
func (n *node) requireSample(data *sample.Data) {
	n.t.Helper()
	require.NoError(n.t, data.Compare(n.t.Context(), n.service(n.Program)), "%s runs %s", n.ID, n.Program)
}

// roll changes the build of one node at a time, under load. After each, all clients must make
// progress and the data must be unchanged. Each build reads a snapshot and a log of the other.
func (c *cluster) roll(program string, load *counter, data *sample.Data, afterEach func(*node)) {
	c.t.Helper()
	for _, n := range c.nodes {
		applied := statusOf(c.t, n.Address).AppliedIndex
		kit.WaitFor(c.t, "a snapshot of "+n.ID, func() bool { return n.hasSnapshot(applied) })
		n.change(program)
		load.awaitProgress()
		n.requireSample(data)
		afterEach(n)
	}
}

// frequentSnapshots are the flags of a cluster that is rolled.
var frequentSnapshots = []string{"--snapshot-interval", "1s", "--trailing-logs", "16"}

// useNextLevel runs a command that needs the level of servers.NextLevel, and returns the rejection
// or nil. All nodes must run that build.
func useNextLevel(t *testing.T, url string) error {
	b, err := backend.Open(t.Context(), url)
	require.NoError(t, err)
	defer b.Close()
	opened, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	r, err := b.Do(t.Context(), api.Command{
		Op: api.OpAcquire, Session: opened.Session, Seq: 1,
		Specs: []api.LockSpec{backend.Exclusive("next-level")},
	})
	require.NoError(t, err)
	return backend.ErrorOf(r)
}

// A cluster of the previous release is upgraded node by node, rolled back, upgraded again, and
// finalized, while old and new clients work. No client fails, no data changes, and one lock stays
// held throughout. Afterwards the old build is rejected, and says why.
func TestRollingUpgrade(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	c := prepareCluster(t, frequentSnapshots...)
	c.startWith(first)
	holder, token, release := c.holdingRun("kept", "30s")
	url := "lockd://" + c.endpoints()
	data := c.storeSample(first)
	load := countWithCommands(t, url, next, first)
	for _, program := range []string{next, first, next} {
		c.roll(program, load, data, func(*node) {})
	}
	if err := useNextLevel(t, url); !strings.Contains(fmt.Sprint(err), "lockd upgrade finalize") {
		t.Errorf("a feature of the new level, before finalize: %v", err)
	}
	last := c.nodes[2]
	last.change(first)
	if out, err := lockd(t.Context(), "upgrade", "finalize", "--endpoints", c.nodes[0].Address); err == nil ||
		!strings.Contains(err.Error(), "n3 runs a build that only supports level") {
		t.Errorf("finalize with an older node: %v\n%s", err, out)
	}
	if out, _ := lockd(t.Context(), "doctor", "--endpoints", c.endpoints()); !strings.Contains(out,
		"the nodes run different versions: n1, n2 ") {
		t.Errorf("the doctor does not say that a node is older:\n%s", out)
	}
	last.change(next)
	if out, _ := lockd(t.Context(), "doctor", "--endpoints", c.endpoints()); !strings.Contains(out,
		"lockd upgrade finalize") {
		t.Errorf("the doctor does not say that the upgrade is not finished:\n%s", out)
	}
	out, err := lockd(t.Context(), "upgrade", "finalize", "--endpoints", c.endpoints())
	if err != nil || !strings.Contains(out, fmt.Sprintf("at feature level %d", api.LevelLatest+1)) {
		t.Fatalf("finalize: %v\n%s", err, out)
	}
	if err := useNextLevel(t, url); err != nil {
		t.Errorf("a feature of the new level, after finalize: %v", err)
	}
	last.Signal(syscall.SIGTERM)
	last.wait(t)
	last.Program = first
	last.boot()
	if last.wait(t) == 0 {
		t.Errorf("an older node keeps running:\n%s", tail(last.Stderr.String(), 30))
	}
	last.Program = next
	last.start()
	empty := c.prepare("n4")
	empty.Program = first
	empty.boot()
	if code := empty.wait(t); code != 70 || !strings.Contains(empty.Stderr.String(),
		fmt.Sprintf("feature level %d, and this build of lockd only supports level", api.LevelLatest+1)) {
		t.Errorf("a new node of the first build exits %d:\n%s", code, tail(empty.Stderr.String(), 30))
	}
	load.stop()
	for _, n := range c.nodes {
		n.requireSample(data)
	}
	require.NoError(t, data.Use(t.Context(), last.service(next)))
	if held := c.show("kept").Holders; len(held) != 1 || number(t, held[0].Token) != token {
		t.Errorf("the lock with token %d: %+v", token, held)
	}
	release()
	holder.assertExit(t, 0)
}

// Two builds form one cluster at the lower level, whichever of them leads, and serve each other's
// clients.
func TestClusterOfTwoBuilds(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	c := prepareCluster(t, frequentSnapshots...)
	c.startWith(next, first, first)
	url := "lockd://" + c.endpoints()
	data := c.storeSample(next)
	load := countWithCommands(t, url, first, next)
	for _, n := range c.nodes[:2] {
		mustLockd(t, "members", "transfer", "--to", n.ID, "--endpoints", c.endpoints())
		c.nodes[2].change(n.Program) // on the other build's data directory
		load.awaitProgress()
		c.nodes[2].requireSample(data)
	}
	load.stop()
	for _, n := range c.nodes {
		n.requireSample(data)
	}
	require.NoError(t, data.Use(t.Context(), c.nodes[1].service(first)))
}

// The next build restores a backup of the previous release, at that release's level.
func TestRestoreBackupOfOlderBuild(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	c := prepareCluster(t)
	c.startWith(first)
	data := c.storeSample(first)
	holder, before, _ := c.holdingRun("x", "30s")
	backup := filepath.Join(t.TempDir(), "backup")
	kit.Run(t, first, "snapshot", "save", backup, "--endpoints", c.endpoints())
	holder.Kill()
	for _, n := range c.nodes {
		n.Kill()
		n.Program = next
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	restore := []string{"snapshot", "restore", backup, "--clients-stopped", "--endpoints", c.endpoints()}
	mustLockd(t, restore...)
	data.EndSessions()
	delete(data.Contents, sample.EtcdRevisions) // a restore puts each key anew
	c.nodes[0].requireSample(data)
	if _, token, _ := c.holdingRun("x", "30s"); token <= before {
		t.Errorf("token %d after %d", token, before)
	}
	require.Error(t, useNextLevel(t, "lockd://"+c.endpoints()), "the restore has finalized the upgrade")
	mustLockd(t, "upgrade", "finalize", "--endpoints", c.endpoints())
	require.NoError(t, useNextLevel(t, "lockd://"+c.endpoints()))
	require.NoError(t, data.Use(t.Context(), c.nodes[0].service(next)))
}

// Both builds share a local:// directory, even if the newer one has started it. The older one stays
// out of a directory that was started at a higher level, and does not damage it.
func TestLocalDirectoryOfTwoBuilds(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	dir := t.TempDir()
	url, level := "local://"+dir, fmt.Sprint("?level=", api.LevelLatest+1)
	kit.Run(t, next, "run", "--backend", url, "x", "--", "true")
	var data sample.Data
	require.NoError(t, data.Store(t.Context(), sample.Service{Program: first, Directory: dir}, sample.Local...))
	load := countWithCommands(t, url, next, first)
	load.awaitProgress()
	out, err := exec.Command(next, "run", "--backend", url, "next-level", "--", "true").CombinedOutput()
	if err == nil || !strings.Contains(string(out), level) {
		t.Errorf("a feature of the new level: %v, want advice to add %s\n%s", err, level, out)
	}
	load.stop()
	for _, program := range []string{next, first} {
		require.NoError(t, data.Compare(t.Context(), sample.Service{Program: program, Directory: dir}), program)
	}

	url = "local://" + t.TempDir()
	kit.Run(t, next, "run", "--backend", url+level, "x", "--", "true")
	out, err = exec.Command(first, "run", "--backend", url, "x", "--", "true").CombinedOutput()
	if err == nil || !strings.Contains(string(out), api.ErrLevel.Error()) {
		t.Errorf("the older build: %v, want a refusal\n%s", err, out)
	}
	kit.Run(t, next, "run", "--backend", url, "next-level", "--", "true")
}

func TestRedisServerOfTwoBuilds(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	load := countWithCommands(t, redistest.Start(t, false).URL(), next, first)
	load.awaitProgress()
	load.stop()
}
