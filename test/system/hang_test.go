//go:build root

package system

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// A waiter's node hangs with its connections open, and the next renewal is minutes away. The waiter
// must learn of its grant through another node long before that.
func TestWaiterBehindANodeThatHangs(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	done := filepath.Join(t.TempDir(), "done")
	holder := c.run("--ttl", "30m", "x", "--", "sh", "-c", "echo in; until test -e "+done+"; do sleep 0.1; done")
	holder.awaitOutput(t, "in")
	waiter := c.run("--ttl", "30m", "x", "--", "echo", "granted")
	c.awaitWaiters("x", 1)
	leader := c.leader() // both clients are attached to it
	leader.stop(t)
	defer leader.Signal(syscall.SIGCONT)
	writeFile(t, done, "")
	begun := time.Now()
	waiter.awaitOutput(t, "granted")
	t.Logf("granted %v after the holder was told to end", time.Since(begun).Round(time.Millisecond))
	holder.assertExit(t, 0)
}
