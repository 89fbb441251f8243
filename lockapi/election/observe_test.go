package election_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// An observer sees each change, even if the same candidate is reelected between two reads.
func TestObserve(t *testing.T) { synctest.Test(t, observeEachChange) }

func observeEachChange(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	campaign := func(candidate string) *election.Leadership {
		l, err := election.New(c, "seat", candidate).Campaign(t.Context())
		require.NoError(t, err)
		return l
	}
	var now *election.Leadership
	resign := func() {
		require.NoError(t, now.Resign(t.Context()))
		now = nil
	}
	store := func(value string) {
		require.NoError(t, now.Store(t.Context(), value))
	}
	steps := []struct {
		candidate string // who leads
		value     string
		next      func() // what happens before the next read
	}{
		{"", "", func() { now = campaign("a") }},
		{"a", "", func() { resign(); now = campaign("a") }},
		{"a", "", func() { resign(); now = campaign("a"); store("host-a:80") }},
		{"a", "host-a:80", func() { resign(); now = campaign("b") }},
		{"b", "", func() { store("host-b:80") }},
		{"b", "host-b:80", func() { resign() }},
		{"", "", nil},
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // in case it misses a change
	defer cancel()
	seen := 0
	for leader, err := range election.Observe(ctx, newClient(t, machine), "seat") {
		if seen == len(steps) {
			seen++
			if !errors.Is(err, context.Canceled) || leader != (election.Leader{}) {
				t.Errorf("at the end: %+v, %v", leader, err)
			}
			continue
		}
		require.NoError(t, err)
		if (now == nil) != (leader.Token == 0) || now != nil && leader.Token != now.Token ||
			leader.Candidate != steps[seen].candidate || leader.Value != steps[seen].value || leader.Since.After(time.Now()) {
			t.Errorf("step %d: %+v", seen, leader)
		}
		if next := steps[seen].next; next != nil {
			next()
		} else {
			cancel()
		}
		seen++
	}
	if seen != len(steps)+1 {
		t.Errorf("%d steps", seen)
	}
}

func TestObserveInvalid(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	n := 0
	for _, err := range election.Observe(t.Context(), c, "") {
		n++
		require.ErrorIs(t, err, lockapi.ErrInvalid)
	}
	require.Equal(t, 1, n)
}

// The loop may end at any time.
func TestObserveOnce(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	for leader, err := range election.Observe(t.Context(), newClient(t, machine), "seat") {
		if err != nil || leader.Candidate != "" {
			t.Errorf("got %+v, %v; want no leader", leader, err)
		}
		break
	}
}

// A reader of an RWMutex with the election's name is not a leader.
func TestReaderIsNoLeader(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	_, err := c.RWMutex("seat").WithReentrantOwner("reader").RAcquire(t.Context())
	require.NoError(t, err)
	for leader, err := range election.Observe(t.Context(), c, "seat") {
		if err != nil || leader.Candidate != "" || leader.Token != 0 {
			t.Errorf("got %+v, %v; want no leader", leader, err)
		}
		break
	}
}

// A leader that `lockd run --who` has started has a note, and no owner.
func TestObserveNamesALeaderByItsNote(t *testing.T) {
	client := locktest.New(t).Client()
	_, err := client.Mutex("seat").WithNote("web-1", "").Acquire(t.Context())
	require.NoError(t, err)
	next, stop := iter.Pull2(election.Observe(t.Context(), client, "seat"))
	defer stop()
	leader, err, _ := next()
	require.NoError(t, err)
	require.Equal(t, "web-1", leader.Candidate)
}

// A cancellation can come just before a read. It must not pass for an outage.
func TestCanceledObserveReturnsOnlyThat(t *testing.T) {
	client, err := lockapi.Open(t.Context(), "mem://canceled", lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var last error
	for _, err := range election.Observe(ctx, client, "x") {
		last = err
	}
	require.EqualError(t, last, `election "x": observe: context canceled`)
}
