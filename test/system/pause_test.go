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
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
	"github.com/lockd-io/lockd/test/kit"
)

// holderEnv turns the test binary into an application that holds locks.
const holderEnv = "LOCKD_SYSTEMTEST_HOLDER"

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

// A paused `lockd run` also loses its lock. When it resumes, it kills its child and exits with 74.
func TestStoppedRun(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	dir := t.TempDir()
	pid, file := filepath.Join(dir, "pid"), filepath.Join(dir, "granted")
	holder := c.run("--ttl", pauseTTL.String(), "stopped", "--", "sh", "-c",
		fmt.Sprintf("echo $$ > %s.new; mv %s.new %s; exec sleep 600", pid, pid, pid))
	kit.WaitFor(t, "the child runs", func() bool { return fileExists(pid) })
	child := int(number(t, readFile(t, pid)))
	next := c.run("stopped", "--", "sh", "-c", "date +%s%N > "+file)
	c.awaitWaiters("stopped", 1)

	// The leader counts the time left from its clock's last tick, which can be this old.
	const tickAgeMax = 100 * time.Millisecond
	tick := time.Now().Add(-tickAgeMax)
	earliest := tick.Add(c.expiresIn("stopped")) // or later, after another renewal
	holder.stop(t)
	stopped := time.Now()
	granted := grantedAfter(t, next, file)
	if granted.Before(earliest) {
		t.Errorf("granted %v too early", earliest.Sub(granted))
	}
	t.Logf("stopped; the next was granted %v later", granted.Sub(stopped))
	holder.Signal(syscall.SIGCONT)
	holder.assertExit(t, 74)
	kit.WaitFor(t, "the child is gone", func() bool { return syscall.Kill(child, 0) != nil })
}

// A paused leader that resumes never shows a holder from before an acknowledged change.
func TestStaleLeaderShowsNothingOld(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	for round := range kit.Size(3, 1) {
		name := fmt.Sprintf("stale%d", round)
		_, _, release := c.holdingRun(name, "10s")
		old := c.leader()
		oldSession := c.show(name).Holders[0].Session
		old.stop(t)
		reach := c.without(old).endpoints()
		release()
		poll(t, "the old hold is released", func() bool {
			var s lockState
			return query(&s, "show", name, "--endpoints", reach) == nil && len(s.Holders) == 0
		})
		// Query the stopped node before resuming it, so that the query is the first thing it
		// handles.
		asked := start(t, exec.Command(binary, "show", name, "--json", "--endpoints", old.Address))
		old.Signal(syscall.SIGCONT)
		asked.wait(t)
		if strings.Contains(asked.Stdout.String(), `"session":"`+oldSession+`"`) ||
			strings.Contains(asked.Stdout.String(), `"session": "`+oldSession+`"`) {
			t.Errorf("the old leader shows the released hold: %s", asked.Stdout.String())
		}
		t.Logf("round %d: %s, awake again, says %s", round, old.ID, strings.Join(strings.Fields(asked.Stdout.String()), ""))
		poll(t, old.ID+" follows", func() bool {
			var s status
			return query(&s, "status", "--endpoints", old.Address) == nil && s.Leader != ""
		})
	}
}
