//go:build root

package system

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

// All nodes hang until a client has lost its lock, so the holder of any lock is unknown. A caller
// must not get ErrNotAcquired, 75 or 409, because it would leave its work to a holder that might
// not exist.
func TestUnavailableIsNotHeld(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	client := c.client(t, lockapi.Options{TTL: 4 * time.Second})
	held, err := client.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := client.Mutex("job").TryAcquire(ended); !errors.Is(err, context.Canceled) ||
		errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("a context that had ended: %v", err)
	}
	waits := c.run("--wait", "12s", "held", "--", "true")
	c.awaitWaiters("held", 1)

	require.NoError(t, c.all().Pause())
	<-held.Done()
	require.ErrorIs(t, held.Release(ended), lockapi.ErrUnknown) // later acquires wait behind it, unsent
	for _, name := range []string{"job", "held"} {
		for call, acquire := range map[string]func(context.Context) (*lockapi.Grant, error){
			"try": client.Mutex(name).TryAcquire, "acquire": client.Mutex(name).Acquire,
		} {
			timed, cancel := context.WithTimeout(t.Context(), time.Second)
			g, err := acquire(timed)
			cancel()
			if g != nil || errors.Is(err, lockapi.ErrNotAcquired) || !errors.Is(err, context.DeadlineExceeded) ||
				!errors.Is(err, lockapi.ErrUnavailable) {
				t.Errorf("%s of %q while no node responds: %v, %v", call, name, g, err)
			}
		}
	}
	for _, p := range []*process{c.run("--connect-timeout", "1s", "--wait", "0", "job", "--", "true"), waits} {
		if code := p.wait(t); code != 69 || strings.Contains(p.Stderr.String(), "not acquired: busy") {
			t.Errorf("%v exits with %d: %s", p.Cmd.Args[3:], code, p.Stderr.String())
		}
	}
	c.nodes[0].Signal(syscall.SIGCONT) // it responds, but has no leader
	if status, answer := curl(t, c.nodes[0], "/v1/locks/job/acquire", `{"max_hold_ms":60000}`); status != "503" &&
		status != "504" {
		t.Errorf("over HTTP: %s %v", status, answer)
	}

	c.all().Signal(syscall.SIGCONT)
	timed, cancel := context.WithTimeout(t.Context(), waitTimeout) // so that the logs are shown if nodes have exited
	defer cancel()
	grant, err := client.Mutex("job").Acquire(timed)
	require.NoError(t, err)
	_, err = client.Mutex("job").TryAcquire(t.Context())
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a lock that is held")
	c.run("--wait", "0", "job", "--", "true").assertExit(t, 75)
	assert.NoError(t, grant.Release(t.Context()))
}
