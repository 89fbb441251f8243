//go:build root

package system

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A cluster is lost while one client holds a lock and another waits. Both keep running, and new
// clients arrive. The new cluster grants nothing until the backup is restored and the first client
// has stopped working. Then the waiter gets the lock, with a higher token.
func TestRestoreWhileClientsLive(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	dir := t.TempDir()
	backup, first, second := filepath.Join(dir, "backup"), filepath.Join(dir, "first"), filepath.Join(dir, "second")
	holder := c.run("x", "--", "sh", "-c", "while :; do date +%s%N >>"+first+"; sleep 0.02; done")
	kit.WaitFor(t, "the first client works", func() bool { return fileExists(first) })
	waiter := c.run("x", "--", "sh", "-c", "echo $(date +%s%N) $LOCKD_TOKEN >"+second)
	c.awaitWaiters("x", 1)
	before := c.show("x").Holders[0].Token
	mustLockd(t, "snapshot", "save", backup, "--endpoints", c.endpoints())

	for _, n := range c.nodes {
		n.Kill()
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	c.run("--connect-timeout", "1s", "--wait", "1s", "x", "--", "true").assertExit(t, 69)
	mustLockd(t, "snapshot", "restore", backup, "--endpoints", c.endpoints())

	waiter.requireExit(t, 0)
	holder.assertExit(t, 74)
	worked := strings.Fields(readFile(t, first))
	got := strings.Fields(readFile(t, second))
	if number(t, got[0]) <= number(t, worked[len(worked)-1]) {
		t.Errorf("the second one began at %s, the first one worked until %s", got[0], worked[len(worked)-1])
	}
	if old, err := strconv.ParseUint(before, 10, 64); err != nil || number(t, got[1]) <= old {
		t.Errorf("token %s after %s, %v", got[1], before, err)
	}
}

// awaitBackup bootstraps a new cluster on empty disks, which waits for a backup.
func (c *cluster) awaitBackup() {
	c.t.Helper()
	c.nodes[1].Args = append(c.nodes[1].Args, "--await-backup") // one of them is enough
	c.bootAll()
	poll(c.t, "the new cluster awaits the backup", func() bool {
		out, err := lockd(c.t.Context(), "status", "--endpoints", c.nodes[0].Address)
		return err == nil && strings.Contains(out, "lockd snapshot restore")
	})
}

// Two of three disks are lost without a backup, while one client holds a lock and another waits.
// The third disk is enough for the next cluster to start with higher tokens. The waiter gets the
// lock there without noticing anything.
func TestLastDisk(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	dir := t.TempDir()
	backup, got := filepath.Join(dir, "backup"), filepath.Join(dir, "got")
	holder := c.run("x", "--", "sleep", "600")
	c.awaitHolders("x", 1)
	waiter := c.run("x", "--", "sh", "-c", "echo $LOCKD_TOKEN >"+got)
	c.awaitWaiters("x", 1)
	before := number(t, c.show("x").Holders[0].Token)

	last := c.nodes[0]
	for _, n := range c.nodes[1:] {
		n.Kill()
	}
	if out, err := lockd(t.Context(), "snapshot", "save", backup, "--endpoints", c.endpoints()); err == nil ||
		!strings.Contains(err.Error(), "no response from n2, n3") {
		t.Errorf("a backup without a quorum: %v: %s", err, out)
	}
	last.Kill()
	if out, err := lockd(t.Context(), "snapshot", "save", "--data-dir", last.DataDir(), backup); err != nil ||
		!strings.Contains(out, "1 locks held") {
		t.Fatalf("%v: got %s; want a text with %q", err, out, "1 locks held")
	}
	for _, n := range c.nodes {
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	mustLockd(t, "snapshot", "restore", backup, "--endpoints", c.endpoints())

	holder.assertExit(t, 74)
	waiter.requireExit(t, 0)
	if token := number(t, strings.TrimSpace(readFile(t, got))); token <= before {
		t.Errorf("token %d after %d", token, before)
	}
}
