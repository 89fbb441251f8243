//go:build system

package systemtest

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/require"
)

// A waiter's node hangs with its connections open, and the next renewal is minutes away. The waiter
// must learn of its grant through another node long before that.
func TestWaiterBehindANodeThatHangs(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	done := filepath.Join(t.TempDir(), "done")
	holder := c.run("--ttl", "30m", "x", "--", "sh", "-c", "echo in; until test -e "+done+"; do sleep 0.1; done")
	require.Eventually(t, "the lock is held", func() bool { return strings.Contains(holder.out.String(), "in") })
	waiter := c.run("--ttl", "30m", "x", "--", "echo", "granted")
	require.Eventually(t, "a client waits", func() bool { return len(c.show("x").Waiters) == 1 })
	leader := c.leader() // both clients are attached to it
	leader.signal(syscall.SIGSTOP)
	defer leader.signal(syscall.SIGCONT)
	writeFile(t, done, "")
	begun := time.Now()
	require.Eventually(t, "the waiter is granted the lock", func() bool {
		return strings.Contains(waiter.out.String(), "granted")
	})
	t.Logf("granted %v after the holder was told to end", time.Since(begun).Round(time.Millisecond))
	if code := holder.wait(t); code != 0 {
		t.Errorf("the holder exits %d: %s", code, holder.log.String())
	}
}
