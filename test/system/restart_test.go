//go:build root

package system

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// holdingRun starts a run that writes its token to a file, and holds the lock until
// release is called.
func (c *cluster) holdingRun(name, ttl string) (p *process, token uint64, release func()) {
	c.t.Helper()
	dir := c.t.TempDir()
	file, stop := filepath.Join(dir, "token"), filepath.Join(dir, "stop")
	p = c.run("--ttl", ttl, name, "--", "sh", "-c",
		fmt.Sprintf(`echo $LOCKD_TOKEN > %s.new; mv %s.new %s; while [ ! -e %s ]; do sleep 0.05; done`,
			file, file, file, stop))
	kit.WaitFor(c.t, "the child runs under "+name, func() bool { return fileExists(file) })
	return p, number(c.t, readFile(c.t, file)), func() { writeFile(c.t, stop, "") }
}

// All nodes are killed while a lock is held. Afterwards the hold has the same token, and the next
// token is higher.
func TestHoldSurvivesRestartOfAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	holder, token, release := c.holdingRun("kept", "30s")
	before := c.show("kept")
	c.all().Kill()
	c.bootAll()
	c.leader()
	after := c.show("kept")
	if len(after.Holders) != 1 || after.Holders[0].Token != before.Holders[0].Token ||
		after.Holders[0].Session != before.Holders[0].Session {
		t.Fatalf("before %+v, after %+v", before.Holders, after.Holders)
	}
	if got := number(t, after.Holders[0].Token); got != token {
		t.Errorf("the child has token %d, the cluster says %d", token, got)
	}
	release()
	holder.requireExit(t, 0)
	out := filepath.Join(t.TempDir(), "next")
	c.run("kept", "--", "sh", "-c", "echo $LOCKD_TOKEN > "+out).requireExit(t, 0)
	if next := number(t, readFile(t, out)); next <= token {
		t.Errorf("the next token %d is not higher than %d", next, token)
	} else {
		t.Logf("token %d before and after, %d next", token, next)
	}
}

// In an outage longer than the TTL, a client gives up its lock before another client gets it.
func TestOutageLongerThanTTL(t *testing.T) {
	t.Parallel() // it mostly waits
	const ttl = 6 * time.Second
	c := startCluster(t)
	dir := t.TempDir()
	alive, granted := filepath.Join(dir, "alive"), filepath.Join(dir, "granted")
	holder := c.run("--ttl", ttl.String(), "outage", "--", "sh", "-c",
		fmt.Sprintf(`while :; do date +%%s%%N > %s.new; mv %s.new %s; sleep 0.02; done`, alive, alive, alive))
	kit.WaitFor(t, "the child runs", func() bool { return fileExists(alive) })
	next := c.run("outage", "--", "sh", "-c", "date +%s%N > "+granted)
	c.awaitWaiters("outage", 1)
	c.all().Kill()
	time.Sleep(kit.Size(2*ttl, ttl+time.Second)) // the outage itself
	holder.assertExit(t, 74)
	c.bootAll()
	next.requireExit(t, 0)
	lastAlive, firstGranted := number(t, readFile(t, alive)), number(t, readFile(t, granted))
	if lastAlive >= firstGranted {
		t.Errorf("the old holder's child lived until %d, the next was granted at %d", lastAlive, firstGranted)
	}
	t.Logf("the next was granted %v after the last sign of life of the old holder's child",
		time.Duration(firstGranted-lastAlive))
	if s := strings.TrimSpace(holder.Stderr.String()); s != "" {
		t.Logf("the holder said: %s", s)
	}
}
