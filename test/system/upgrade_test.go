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

// workers contend for one lock at a backend URL until stop is called, half of them using another
// build. Each run writes its token and increments a counter. stop fails the test if a client
// failed, a run is missing, or the tokens do not increase.
func workers(t *testing.T, url string, programs ...string) (runs func() int, stop func()) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "n"), "0\n")
	writeFile(t, filepath.Join(dir, "tokens"), "")
	var all []*process
	for i := range 4 {
		script := `while [ ! -e $D/stop ]; do "$0" run --backend ` + url +
			` counter -- sh -c 'echo $LOCKD_TOKEN >> $D/tokens; ` + increment + `' || exit 1; done`
		cmd := exec.Command("sh", "-c", script, programs[i%len(programs)])
		cmd.Env = append(os.Environ(), "D="+dir)
		all = append(all, start(t, cmd))
	}
	tokens := func() []string { return strings.Fields(readFile(t, filepath.Join(dir, "tokens"))) }
	return func() int { return len(tokens()) }, func() {
		t.Helper()
		writeFile(t, filepath.Join(dir, "stop"), "")
		for _, p := range all {
			p.assertExit(t, 0)
		}
		last := uint64(0)
		for _, token := range tokens() {
			if now := number(t, token); now <= last {
				t.Errorf("token %d comes after %d", now, last)
			} else {
				last = now
			}
		}
		checkIncrements(t, filepath.Join(dir, "n"), len(tokens()))
		t.Logf("%d runs", len(tokens()))
	}
}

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
// finalized, while old and new clients work. No client fails, and one lock stays held
// throughout. Afterwards the old build is rejected, and says why.
func TestRollingUpgrade(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	c := prepareCluster(t, "--snapshot-interval", "1s", "--trailing-logs", "16")
	c.startWith(first)
	holder, token, release := c.holdingRun("kept", "30s")
	url := "lockd://" + c.endpoints()
	runs, stop := workers(t, url, next, first)
	for _, program := range []string{next, first, next} {
		for _, n := range c.nodes {
			before := runs()
			n.change(program)
			kit.WaitFor(t, fmt.Sprintf("work continues with %s as %s", n.ID, program),
				func() bool { return runs() > before+4 })
		}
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
	stop()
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
	c := prepareCluster(t, "--snapshot-interval", "1s", "--trailing-logs", "16")
	c.startWith(next, first, first)
	url := "lockd://" + c.endpoints()
	runs, stop := workers(t, url, first, next)
	for _, n := range c.nodes[:2] {
		mustLockd(t, "members", "transfer", "--to", n.ID, "--endpoints", c.endpoints())
		c.nodes[2].change(n.Program) // on the other build's data directory
		before := runs()
		kit.WaitFor(t, "work continues", func() bool { return runs() > before+4 })
	}
	stop()
	for _, n := range c.nodes {
		require.True(t, n.Running(), n.ID+" has stopped")
	}
}

// The next build restores a backup of the previous release, at that release's level.
func TestRestoreBackupOfOlderBuild(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	c := prepareCluster(t)
	c.startWith(first)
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
	if _, token, _ := c.holdingRun("x", "30s"); token <= before {
		t.Errorf("token %d after %d", token, before)
	}
	require.Error(t, useNextLevel(t, "lockd://"+c.endpoints()), "the restore has finalized the upgrade")
	mustLockd(t, "upgrade", "finalize", "--endpoints", c.endpoints())
	require.NoError(t, useNextLevel(t, "lockd://"+c.endpoints()))
}

// Both builds share a local:// directory, even if the newer one has started it. The older one stays
// out of a directory that was started at a higher level, and does not damage it.
func TestLocalDirectoryOfTwoBuilds(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	url, level := "local://"+t.TempDir(), fmt.Sprint("?level=", api.LevelLatest+1)
	kit.Run(t, next, "run", "--backend", url, "x", "--", "true")
	runs, stop := workers(t, url, next, first)
	kit.WaitFor(t, "both builds to work", func() bool { return runs() > 20 })
	out, err := exec.Command(next, "run", "--backend", url, "next-level", "--", "true").CombinedOutput()
	if err == nil || !strings.Contains(string(out), level) {
		t.Errorf("a feature of the new level: %v, want advice to add %s\n%s", err, level, out)
	}
	stop()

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
	runs, stop := workers(t, redistest.Start(t, false).URL(), next, first)
	kit.WaitFor(t, "both builds to work", func() bool { return runs() > 20 })
	stop()
}
