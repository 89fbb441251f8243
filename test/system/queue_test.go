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

	"github.com/lockd-io/lockd/test/kit"
)

// A queueTest has ten waiters for one lock. It defines what each requests, and the groups in which
// the surviving waiters are granted, in order.
type queueTest struct {
	name    string
	holder  []string             // flags and names
	flags   func(i int) []string // flags and names of the i-th waiter
	granted [][]string
}

func queueTests() []queueTest {
	alone := [][]string{{"1"}, {"2"}, {"4"}, {"6"}, {"8"}, {"9"}, {"10"}}
	permit := []string{"--permits", "1", "--limit", "1", "queue"}
	return []queueTest{
		{"exclusive", []string{"queue"}, func(int) []string { return []string{"queue"} }, alone},
		{"semaphore of one", permit, func(int) []string { return permit }, alone},
		{"two names", []string{"queue"}, func(i int) []string { return []string{fmt.Sprintf("own%d", i), "queue"} }, alone},
		{"readers among writers", []string{"queue"}, func(i int) []string {
			if writer := i == 1 || i == killed || i == 8; writer {
				return []string{"queue"}
			}
			return []string{"--shared", "queue"}
		}, [][]string{{"1"}, {"2", "4", "6"}, {"8"}, {"9", "10"}}}, // the killed writer is skipped
	}
}

// Of the ten waiters, one gets SIGINT, one is killed, and one times out.
const interrupted, killed, timedOut = 3, 5, 7

// Ten clients wait in a known order. Some leave the queue, and the leader is killed
// while they wait. The rest are granted in order, adjacent readers together.
func TestQueueSurvivesItsWaitersAndItsLeader(t *testing.T) {
	t.Parallel() // it mostly waits
	for _, l := range queueTests() {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			queueOfTen(t, l)
		})
	}
}

func queueOfTen(t *testing.T, l queueTest) {
	const ttl = 5 * time.Second
	c := startCluster(t)
	dir := t.TempDir()
	order := filepath.Join(dir, "order")
	release := filepath.Join(dir, "release")
	holder := c.run(append(l.holder, "--", "sh", "-c", fmt.Sprintf("while [ ! -e %s ]; do sleep 0.05; done", release))...)
	c.awaitHolders("queue", 1)

	waiters := make([]*process, 11)
	queued := make(map[string]bool) // by session
	for i := 1; i <= 10; i++ {
		args := []string{"--ttl", ttl.String()}
		if i == timedOut {
			args = append(args, "--wait", "3s")
		}
		args = append(append(args, l.flags(i)...), "--", "sh", "-c", fmt.Sprintf("echo %d $(date +%%s%%N) >> %s", i, order))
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
	granted(t, order, released, l.granted)
}

// The lock does not go to a killed waiter, whose session would keep it for an hour.
func TestKilledWaiterIsSkipped(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	_, _, release := c.holdingRun("x", "1m")
	dead := c.run("--ttl", "1h", "x", "--", "true")
	c.awaitWaiters("x", 1)
	next := c.run("x", "--", "true")
	c.awaitWaiters("x", 2)
	dead.Kill()
	kit.WaitFor(t, "show to report the waiter", func() bool {
		return strings.Contains(mustLockd(t, "show", "x", "--endpoints", c.endpoints()), "1. disconnected")
	})
	release()
	next.assertExit(t, 0)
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
