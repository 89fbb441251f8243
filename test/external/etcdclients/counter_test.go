//go:build external

package etcdclients

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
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
	processes  = 8  // concurrent processes
	increments = 25 // per process
	total      = processes * increments
	natives    = 2  // against lockd: processes that use lockd run instead of the client
	countTTL   = 10 // TTL in seconds, for locks that cannot be released
)

// countTimeout is far above the expected duration.
const countTimeout = 3 * time.Minute

// testCount has processes increment a counter that only the lock protects, while two leaders are
// killed and restarted. Against lockd, some of them are native clients. It returns the result.
func testCount(t *testing.T, c client, s target) string {
	n := startCounting(t, func(process int, file string) []string {
		if s.lockd != "" && process < natives {
			name := c.keys + "count-" + c.id()
			return []string{"sh", "shell/count.sh", file, strconv.Itoa(increments), s.lockd, "run", "--endpoints",
				s.Nodes.Endpoints(), name, "--"}
		}
		return c.command(s.addresses(t, c, process), "count", "count-"+c.id(), file, strconv.Itoa(increments))
	})
	kills := 2
	if testing.Short() {
		kills = 1
	}
	for kill := range kills {
		_, leader := s.Roles(t)
		number := 0
		kit.WaitFor(t, "some of it is done", func() bool { number = n.number(); return number >= total*(kill+1)/4 })
		if number == total {
			t.Error("all was done before the leader was killed")
		}
		s.Crash(t, leader)
	}
	n.running.Wait()
	if number := n.number(); number != total {
		t.Errorf("the number is %d after %d increments: two processes held the lock at the same time", number, total)
	}
	return fmt.Sprintf("%d, %d errors", n.number(), n.errors)
}

// TestCounter checks that the counter detects concurrent holders, by running without a lock.
func TestCounter(t *testing.T) {
	kit.WaitFor(t, "processes that do not exclude each other count wrong", func() bool {
		n := startCounting(t, func(_ int, file string) []string {
			return []string{"sh", "shell/count.sh", file, strconv.Itoa(increments), "env"}
		})
		n.running.Wait()
		return n.number() != total
	})
}

// A counter is a file with a number, and the processes that increment it.
type counter struct {
	file    string
	running sync.WaitGroup
	mu      sync.Mutex // guards errors
	errors  int        // errors that the libraries returned
}

// startCounting starts a counting process for each command.
func startCounting(t *testing.T, command func(process int, file string) []string) *counter {
	t.Helper()
	n := &counter{file: filepath.Join(t.TempDir(), "number")}
	require.NoError(t, os.WriteFile(n.file, []byte("0"), 0o644))
	t.Cleanup(n.running.Wait)
	for process := range processes {
		line := command(process, n.file)
		n.running.Go(func() { n.count(t, line) })
	}
	return n
}

// count runs one process to completion.
func (n *counter) count(t *testing.T, line []string) {
	ctx, cancel := context.WithTimeout(t.Context(), countTimeout)
	defer cancel()
	program := exec.CommandContext(ctx, line[0], line[1:]...)
	program.WaitDelay = time.Second
	var said bytes.Buffer
	program.Stderr = &said
	out, err := program.Output()
	done, errors := 0, 0
	if _, bad := fmt.Sscanf(string(out), "done=%d errors=%d", &done, &errors); err != nil || bad != nil ||
		done != increments {
		t.Errorf("%v ended with %q, %v\n%s", line, out, err, said.String())
	} else if errors > 0 {
		t.Logf("%d errors:\n%s", errors, said.String())
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.errors += errors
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
