//go:build external

package redisclients

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const (
	processes  = 4  // concurrent processes
	increments = 50 // per process
	total      = processes * increments
)

// testCount has processes increment a counter that only the lock protects. Against lockd, the
// leader is killed and restarted during the run.
func testCount(t *testing.T, c client, s targets) {
	key := func(int) string { return c.name + "-count" }
	var counting *counter
	if s.lockd == nil {
		counting = startCounting(t, c, s.redis, key)
	} else {
		follower, leader := s.lockd.Roles(t)
		counting = startCounting(t, c, addressOf(follower.Address), key)
		number := 0
		kit.WaitFor(t, "a quarter is done", func() bool { number = counting.number(); return number >= total/4 })
		if number == total {
			t.Error("all was done before the leader was killed")
		}
		s.lockd.Crash(t, leader)
	}
	counting.running.Wait()
	if number := counting.number(); number != total {
		t.Errorf("the number is %d after %d increments: two processes held the lock at the same time", number, total)
	}
}

// TestCounter checks that the counter detects concurrent holders, by giving each process its own
// lock.
func TestCounter(t *testing.T) {
	server := startRedis(t)
	kit.WaitFor(t, "processes that do not exclude each other count wrong", func() bool {
		counter := startCounting(t, goClients(t)[0], server, func(process int) string { return fmt.Sprint("own-", process) })
		counter.running.Wait()
		return counter.number() != total
	})
}

// A counter is a file with a number, and the processes that increment it.
type counter struct {
	file    string
	running sync.WaitGroup
}

// startCounting starts one client's processes, each with the lock that key returns.
func startCounting(t *testing.T, c client, at address, key func(process int) string) *counter {
	t.Helper()
	n := &counter{file: filepath.Join(t.TempDir(), "number")}
	require.NoError(t, os.WriteFile(n.file, []byte("0"), 0o644))
	t.Cleanup(n.running.Wait)
	for process := range processes {
		n.running.Go(func() {
			last, ok := c.last(t, at, "count", key(process), n.file, strconv.Itoa(increments))
			if ok && !strings.HasPrefix(last, fmt.Sprintf("done=%d ", increments)) {
				t.Errorf("a process ended with %q", last)
			}
		})
	}
	return n
}

// number reads the file, which is briefly empty while a program writes it.
func (n *counter) number() int {
	for {
		text, err := os.ReadFile(n.file)
		if number, bad := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && bad == nil {
			return number
		}
		time.Sleep(time.Millisecond)
	}
}
