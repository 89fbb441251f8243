//go:build root && long

package suite_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// runPaused runs two application processes that share one resource, and repeatedly pauses one.
func (e *experiment) runPaused(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "planted") // socket paths must be short
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	address := filepath.Join(dir, "resource")
	l, err := workload.Listen(address)
	require.NoError(t, err)
	resource := new(workload.Resource)
	var serving sync.WaitGroup
	serving.Go(func() { _ = resource.Serve(l) }) // it ends with the listener and the processes
	var all [2]*clientRun
	for i := range all {
		// The paused process has most of the clients, so that it usually holds the lock.
		all[i] = e.startClients(t, lasts, "--resource", address, "--prefix", "pauses/", "--first-client", fmt.Sprint(1+100*i),
			"--clients", fmt.Sprint(6-4*i),
			"--out", filepath.Join(dir, fmt.Sprint(i)))
	}
	ctx, done := context.WithTimeout(context.Background(), lasts)
	defer done()
	pauseRepeatedly(ctx, all[0].cmd, rand.New(rand.NewPCG(uint64(e.seed), uint64(e.runs))))
	for _, c := range all {
		if found := c.firstFinding(t); finding == "" {
			finding = found
		}
	}
	assert.NoError(t, l.Close())
	serving.Wait()
	if finding != "" {
		return finding
	}
	return compareLeases(t, dir)
}

// compareLeases cross-checks the leases of the two processes; each has checked only its own.
func compareLeases(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "holds.jsonl"))
	if err != nil || len(files) != 2 {
		t.Fatalf("files with leases: %v %v", files, err)
	}
	var all []history.Hold
	for _, name := range files {
		leases, err := loadFile(name, history.LoadHolds)
		require.NoError(t, err)
		all = append(all, leases...)
	}
	if found := checker.MutualExclusion(all); len(found) > 0 {
		return found[0].String()
	}
	return ""
}

// pauseRepeatedly pauses a process in cycles. The first pauses last half a TTL and are nearly back
// to back: the response to a command arrives during the next pause, so a client that starts its
// lease on reading the response is off by one pause. The last pause slightly outlasts the session,
// which catches a client that trusts its lease for too long.
func pauseRepeatedly(ctx context.Context, cmd *exec.Cmd, rng *rand.Rand) {
	upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
	for {
		for n := range 5 {
			stopped, between := sessionTTL*2/5+upTo(sessionTTL/5), upTo(20*time.Millisecond)
			if n == 3 {
				between = upTo(sessionTTL / 4)
			}
			if n == 4 {
				stopped, between = sessionTTL+upTo(sessionTTL/2), sessionTTL/4
			}
			err := cmd.Process.Signal(syscall.SIGSTOP)
			wait.For(ctx, nil, stopped)
			if errors.Join(err, cmd.Process.Signal(syscall.SIGCONT)) != nil {
				return // it has ended
			}
			wait.For(ctx, nil, between)
			if ctx.Err() != nil {
				return
			}
		}
	}
}
