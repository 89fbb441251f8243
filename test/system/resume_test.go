//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/testsize"
	"github.com/lockd-io/lockd/lockapi"
)

// resumerEnv turns the test binary into a program with a session file. "begin" acquires locks, and
// "resume" resumes the previous process's session.
const (
	resumerEnv     = "LOCKD_SYSTEMTEST_RESUMER"
	resumerFileEnv = "LOCKD_SYSTEMTEST_SESSION_FILE"
	resumerURLEnv  = "LOCKD_SYSTEMTEST_URL"
)

// TestResumerProgram is that program. Other tests run it.
func TestResumerProgram(t *testing.T) {
	mode := os.Getenv(resumerEnv)
	if mode == "" {
		return // not running as that program
	}
	client, err := lockapi.Open(t.Context(), os.Getenv(resumerURLEnv), lockapi.Options{
		TTL:         testsize.Pick(30*time.Second, 15*time.Second), // the next process can be slow to start
		SessionFile: os.Getenv(resumerFileEnv),
	})
	require.NoError(t, err)
	if mode == "begin" {
		holdUntilKilled(t, client)
	} else {
		resumeSession(t, client)
	}
}

// holdUntilKilled holds four names in three kinds of locks, and waits for a fifth.
func holdUntilKilled(t *testing.T, client *lockapi.Client) {
	both, err := client.All(lockapi.Exclusive("a"), lockapi.Shared("b")).Acquire(t.Context())
	require.NoError(t, err)
	permits, err := client.Semaphore("rooms", 3).Acquire(t.Context(), 2)
	require.NoError(t, err)
	alone, err := client.Mutex("alone").WithOwner("me").Acquire(t.Context())
	require.NoError(t, err)
	go client.Mutex("queued").Acquire(context.Background())
	for _, g := range []*lockapi.Grant{both, permits, alone} {
		fmt.Printf("holds %s %d\n", g.Name, g.Token)
	}
	fmt.Printf("session %d\n", client.Session())
	select {} // until it is killed
}

// resumeSession prints what it resumes, keeps waiting, and reports when it is fenced.
func resumeSession(t *testing.T, client *lockapi.Client) {
	resumed, err := client.Resume(t.Context())
	require.NoError(t, err)
	for _, g := range resumed.Grants {
		fmt.Printf("holds %s %d\n", g.Name, g.Token)
	}
	fmt.Printf("session %d\n", client.Session())
	for _, w := range resumed.Waits {
		fmt.Printf("waits for %s\n", w.Specs()[0].Name)
		go func() {
			if g, err := w.Acquire(context.Background()); err == nil {
				fmt.Printf("granted %s %d\n", g.Name, g.Token)
			}
		}()
	}
	<-resumed.Grants[0].Context().Done()
	fmt.Printf("lost, fenced %v\n", errors.Is(context.Cause(resumed.Grants[0].Context()), lockapi.ErrFenced))
	if _, err := client.Mutex("more").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrFenced) {
		t.Errorf("a fenced client acquires: %v", err)
	}
}

func resumer(t *testing.T, c *cluster, mode, file string) *process {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestResumerProgram$", "-test.v", "-test.timeout=5m",
		fmt.Sprint("-test.short=", testing.Short()))
	cmd.Env = append(os.Environ(), resumerEnv+"="+mode, resumerFileEnv+"="+file, resumerURLEnv+"=lockd://"+c.endpoints())
	p := start(t, cmd)
	require.Eventually(t, mode+": the program has its session", func() bool {
		if !p.Running() {
			t.Fatalf("%s: the program has ended:\n%s", mode, p.Stdout.String())
		}
		return strings.Contains(p.Stdout.String(), "session ")
	})
	return p
}

// linesOf returns the lines with a prefix that a program printed.
func linesOf(p *process, prefix string) (lines []string) {
	for line := range strings.Lines(p.Stdout.String()) {
		if strings.HasPrefix(line, prefix) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// A client is killed and resumed with the same session, locks, tokens and queue position. Another
// process then resumes a copy of its session file, which fences the previous process.
func TestResume(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	holder, _, release := c.holdingRun("queued", "10s")
	file := filepath.Join(t.TempDir(), "session")
	first := resumer(t, c, "begin", file)
	c.awaitWaiters("queued", 1)
	place := c.show("queued").Waiters[0]
	behind := filepath.Join(t.TempDir(), "behind")
	next := c.run("queued", "--", "sh", "-c", "echo $LOCKD_TOKEN > "+behind)
	c.awaitWaiters("queued", 2)

	first.Kill()
	second := resumer(t, c, "resume", file)
	for _, what := range []string{"session ", "holds "} {
		before, after := strings.Join(linesOf(first, what), "\n"), strings.Join(linesOf(second, what), "\n")
		if before != after || before == "" {
			t.Errorf("before it was killed:\n%s\nafter it came back:\n%s", before, after)
		}
	}
	if waiters := c.show("queued").Waiters; len(waiters) != 2 || waiters[0] != place {
		t.Errorf("it waited at %+v, and the queue is %+v", place, waiters)
	}
	release()
	holder.requireExit(t, 0)
	require.Eventually(t, "it is granted what it waited for", func() bool {
		return len(linesOf(second, "granted queued")) == 1
	})
	if fileExists(behind) || !next.Running() {
		t.Error("the waiter behind it was granted before it")
	}

	copied := filepath.Join(t.TempDir(), "session")
	writeFile(t, copied, readFile(t, file))
	third := resumer(t, c, "resume", copied)
	if code := second.wait(t); code != 0 || len(linesOf(second, "lost, fenced true")) != 1 {
		t.Errorf("the program whose session was taken over exits %d and says:\n%s", code, second.Stdout.String())
	}
	if got := len(linesOf(third, "holds ")); got != 4 {
		t.Errorf("the last process holds %d grants, not 4:\n%s", got, third.Stdout.String())
	}
	t.Logf("it was\n%sand came back as\n%s", first.Stdout.String(), second.Stdout.String())
	third.Kill()
	if code := next.wait(t); code != 0 { // after the dead session's TTL
		t.Errorf("the waiter behind it exits %d", code)
	}
}

// Power fails on a client's host as soon as it holds a lock. The session file is durable, so a
// client that resumes it holds the lock. The cluster is unaffected.
func TestSessionFileSurvivesPowerFailure(t *testing.T) {
	c := startCluster(t)
	d := newDisk(t)
	open := func() *lockapi.Client {
		return c.client(t, lockapi.Options{TTL: time.Minute, SessionFile: filepath.Join(d.dir, "session")})
	}
	grant, err := open().Mutex("kept").Acquire(t.Context())
	require.NoError(t, err)
	d.copy()
	d.restore()
	found, err := open().Resume(t.Context())
	if err != nil || len(found.Grants) != 1 || found.Grants[0].Token != grant.Token {
		t.Errorf("after the cut: %+v, %v", found, err)
	}
}
