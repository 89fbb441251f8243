//go:build root

package system

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// holderEnv turns the test binary into an application that holds locks.
const holderEnv = "TEST_HOLDER"

// TestHolderProgram is that program. Other tests run it.
func TestHolderProgram(t *testing.T) {
	url := os.Getenv(holderEnv)
	if url == "" {
		return // not running as that program
	}
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{TTL: pauseTTL})
	require.NoError(t, err)
	defer client.Close(context.WithoutCancel(t.Context()))
	grant, err := client.Mutex("paused").Acquire(t.Context())
	require.NoError(t, err)
	fmt.Printf("token %d\n", grant.Token)
	for until := grant.ValidUntil(); !until.IsZero(); until = grant.ValidUntil() {
		fmt.Printf("valid until %d\n", until.UnixNano())
		time.Sleep(20 * time.Millisecond)
	}
	fmt.Printf("lost at %d\n", time.Now().UnixNano())
}

const (
	pauseTTL = 6 * time.Second
	// pauseMargin is how much earlier the local lease expires, for this TTL.
	pauseMargin = pauseTTL / 10
)

// grantedAfter waits for the next holder, and returns when it was granted the lock.
func grantedAfter(t *testing.T, next *process, file string) time.Time {
	t.Helper()
	next.requireExit(t, 0)
	return time.Unix(0, int64(number(t, readFile(t, file))))
}

// A paused Go program loses its lock no earlier than one TTL after it sent its last acknowledged
// renewal, and notices on its first check.
func TestStoppedProgram(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	cmd := exec.Command(os.Args[0], "-test.run=^TestHolderProgram$", "-test.v")
	cmd.Env = append(os.Environ(), holderEnv+"=lockd://"+c.endpoints())
	holder := start(t, cmd)
	holder.awaitOutput(t, "valid until")
	file := filepath.Join(t.TempDir(), "granted")
	next := c.run("paused", "--", "sh", "-c", "date +%s%N > "+file)
	c.awaitWaiters("paused", 1)
	renewed := lastLeaseEnd(t, holder).Add(kit.Size(2*pauseTTL, pauseTTL/2))
	holder.Await(t, "several renewals", func() bool { return lastLeaseEnd(t, holder).After(renewed) })

	holder.stop(t)
	stopped := time.Now()
	granted := grantedAfter(t, next, file)
	leaseEnd := lastLeaseEnd(t, holder) // all of its output has arrived by now
	// The local lease ends one margin short of a TTL after the renewal was first sent.
	earliest := leaseEnd.Add(pauseMargin)
	if granted.Before(earliest) {
		t.Errorf("granted %v before the holder's TTL had expired", earliest.Sub(granted))
	}
	t.Logf("stopped; the next was granted %v later, %v after TTL since the last acknowledged renewal was sent",
		granted.Sub(stopped), granted.Sub(earliest))

	holder.Signal(syscall.SIGCONT)
	holder.wait(t)
	if out := holder.Stdout.String(); !strings.Contains(out, "lost at") {
		t.Errorf("the program did not find its grant lost:\n%s", tail(out, 5))
	}
	// recomputed for each line, from two clocks
	if end := lastLeaseEnd(t, holder); end.After(leaseEnd.Add(pauseMargin)) {
		t.Errorf("after the pause the local lease was valid again, until %v", end)
	}
}

func lastLeaseEnd(t *testing.T, p *process) (last time.Time) {
	t.Helper()
	lines := bufio.NewScanner(strings.NewReader(p.Stdout.String()))
	for lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), "valid until "); ok && len(text) >= 19 {
			last = time.Unix(0, int64(number(t, text)))
		}
	}
	if last.IsZero() {
		t.Fatal("the program never had a valid lease")
	}
	return last
}
