//go:build linux || darwin

package local

import (
	"context"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// resumedElsewhere returns two processes; the second has resumed a session of the first.
func resumedElsewhere(t *testing.T) (first, second *Backend, resume api.Command) {
	t.Helper()
	dir := t.TempDir()
	first, second = mustOpen(t, dir), mustOpen(t, dir)
	r, err := first.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	resume = api.Command{Op: api.OpResume, Session: r.Session, Secret: api.Secret{1}, Nonce: backend.NewNonce()}
	if r, err := second.Do(t.Context(), resume); err != nil || r.Incarnation != 2 {
		t.Fatalf("%+v, %v", r, err)
	}
	return first, second, resume
}

// A process is paused while another resumes its session and the log is replaced. It finds out when
// it restores the new log's snapshot.
func TestResumeThatWasSkipped(t *testing.T) {
	first, _, resume := resumedElsewhere(t)
	if _, err := first.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil { // it follows the log
		t.Fatal(err)
	}
	unseen := func(context.Context, api.Command) (api.Result, error) { return api.Result{Status: api.StatusOK}, nil }
	events, err := first.readers.Attach(t.Context(), backend.Attachment{Session: resume.Session, Incarnation: 1}, unseen)
	require.NoError(t, err)
	first.mu.Lock()
	first.deliverMissed()
	first.mu.Unlock()
	select {
	case <-events:
	case <-time.After(time.Minute):
		t.Error("the client believes in its session")
	}
}

// A holder does not follow the log, and a process that takes its locks away may die right after the
// append. The holder is therefore woken first.
func TestLosersAreWokenFirst(t *testing.T) {
	first, second, resume := resumedElsewhere(t)
	if r := take(t, first, "x", 1); r.Status != api.StatusOK {
		t.Fatalf("%+v", r)
	}
	_, err := second.Do(t.Context(), api.Command{Op: api.OpRead})
	require.NoError(t, err)
	again, err := second.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	resume.Session = again.Session // of the second process
	for _, c := range []struct {
		by, loser *Backend
		command   api.Command
	}{
		{second, first, api.Command{Op: api.OpForce, Specs: []api.LockSpec{{Name: "x"}}}},
		{first, second, resume},
	} {
		if _, err := c.by.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil {
			t.Fatal(err)
		}
		signal := &c.loser.control.slots[c.loser.control.slot].signal
		c.by.mu.Lock()
		before := signal.Load()
		c.by.wakeLosers([]*call{newCall(&c.command)})
		if signal.Load() == before {
			t.Errorf("%v: the process that loses something sleeps on", c.command.Op)
		}
		c.by.mu.Unlock()
	}
}
