//go:build root

package system

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Of the ten waiters, one gets SIGINT, one is killed, and one times out.
const interrupted, killed, timedOut = 3, 5, 7

// Ten readers and writers wait in a known order. Some leave the queue, and the leader is killed
// while they wait. The rest are granted in order, adjacent readers together.
func TestQueueSurvivesItsWaitersAndItsLeader(t *testing.T) {
	t.Parallel() // it mostly waits
	const ttl = 5 * time.Second
	c := startCluster(t)
	dir := t.TempDir()
	order := filepath.Join(dir, "order")
	release := filepath.Join(dir, "release")
	holder := c.run("queue", "--", "sh", "-c", fmt.Sprintf("while [ ! -e %s ]; do sleep 0.05; done", release))
	c.awaitHolders("queue", 1)

	waiters := make([]*process, 11)
	queued := make(map[string]bool) // by session
	for i := 1; i <= 10; i++ {
		args := []string{"--ttl", ttl.String()}
		if i == timedOut {
			args = append(args, "--wait", "3s")
		}
		if writer := i == 1 || i == killed || i == 8; !writer {
			args = append(args, "--shared")
		}
		args = append(args, "queue", "--", "sh", "-c", fmt.Sprintf("echo %d $(date +%%s%%N) >> %s", i, order))
		waiters[i] = c.run(args...)
		// The queue's length proves nothing, because the one that times out can leave at any time.
		poll(t, fmt.Sprintf("waiter %d is in the queue", i), func() bool {
			before := len(queued)
			for _, w := range c.show("queue").Waiters {
				queued[w.Session] = true
			}
			return len(queued) > before || !waiters[i].Running()
		})
	}
	waiters[timedOut].assertExit(t, 75)
	waiters[interrupted].Signal(syscall.SIGINT)
	waiters[interrupted].assertExit(t, 128+int(syscall.SIGINT))
	waiters[killed].Kill()
	leader := c.leader()
	leader.Kill()
	c.leader()
	poll(t, "the interrupted one has left the queue",
		func() bool { return len(c.show("queue").Waiters) <= 8 })

	writeFile(t, release, "")
	released := time.Now()
	holder.assertExit(t, 0)
	for _, i := range []int{1, 2, 4, 6, 8, 9, 10} {
		waiters[i].assertExit(t, 0)
	}
	granted(t, order, released, [][]string{{"1"}, {"2", "4", "6"}, {"8"}, {"9", "10"}}) // the killed writer is skipped
}

// granted checks that the file lists the groups in order.
func granted(t *testing.T, order string, released time.Time, want [][]string) {
	t.Helper()
	var got []string
	last := released.UnixNano()
	for line := range strings.Lines(readFile(t, order)) {
		var i string
		var at int64
		if _, err := fmt.Sscan(line, &i, &at); err != nil {
			t.Fatal(err)
		}
		t.Logf("waiter %s was granted %v after the one before", i, time.Duration(at-last))
		got, last = append(got, i), at
	}
	rest := got
	for _, group := range want {
		n := min(len(group), len(rest))
		next := slices.Sorted(slices.Values(rest[:n]))
		if !slices.Equal(next, slices.Sorted(slices.Values(group))) {
			t.Fatalf("granted %v, not in the order %v", got, want)
		}
		rest = rest[n:]
	}
	if len(rest) > 0 {
		t.Errorf("granted %v, more than %v", got, want)
	}
}
