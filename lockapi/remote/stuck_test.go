package remote

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// A node responds slowly but in order, and callers retry commands that are in its queue. The client
// stays with the node, since another would take as long.
func TestQueuedIsNotStuck(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	u := w.user(b, 1)
	l, err := b.currentLink(t.Context())
	require.NoError(t, err)
	w.nodes[0].setFault(slow, nil)
	var answered sync.WaitGroup
	var all []api.Command
	for range 80 {
		c := u.acquire("x")
		all = append(all, c)
		answered.Go(func() { u.do(c) })
	}
	// On a busy host, the link can be silent long enough to be replaced. Nothing arrives on it
	// after that.
	replaced := func() bool { return l.ctx.Err() != nil }
	// and the session was opened
	until(t, "all are sent", func() bool { return w.nodes[0].commands() > len(all) || replaced() })
	received := l.received.Load()
	until(t, "the node answers", func() bool { return l.received.Load() > received || replaced() }) // or it seems hung
	for _, c := range all {
		answered.Go(func() { u.do(c) })
	}
	answered.Wait()
	if l.isFaulty() {
		t.Error("the node is given up because of commands in its queue")
	}
}

// TestIsStuck: a command is stuck if commands that were sent later are answered, or if it is
// urgent and nothing was received since. It is not stuck while earlier commands are being
// answered.
func TestIsStuck(t *testing.T) {
	now := clock()
	for _, test := range []struct {
		name          string
		ago, answered time.Duration // age of this command, and of the last answered one
		received      uint64        // frames since
		urgent, stuck bool
	}{
		{"in a queue", 10 * time.Second, 12 * time.Second, 5, false, false},
		{"in a queue, and urgent", 900 * time.Millisecond, 2 * time.Second, 5, true, false},
		{"overtaken", 10 * time.Second, 9 * time.Second, 5, false, true},
		{"overtaken by a little, as when renewals are batched", 10 * time.Second, 9700 * time.Millisecond, 5, false, false},
		{"nothing received; the checks of the link handle that", 10 * time.Second, 12 * time.Second, 0, false, false},
		{"nothing received, and urgent", 300 * time.Millisecond, 12 * time.Second, 0, true, true},
		{"nothing received yet, and urgent", 100 * time.Millisecond, 12 * time.Second, 0, true, false},
	} {
		l := &link{progress: progress{respondedUpTo: now - test.answered}}
		a := &call{State: callState{sentOn: l, sentAt: linkTime{at: now - test.ago}}}
		l.received.Store(test.received)
		if got := new(Backend).isStuck(l, a, test.urgent); got != test.stuck {
			t.Errorf("%s: isStuck returns %v", test.name, got)
		}
	}
}

// The leader responds to everything but one acquire, so its link is never silent. The caller's
// retry goes to the other node. Otherwise one stuck command could cost the session.
// That holds even if the leader gets the next link, and the command gets stuck again.
func TestStuckCommandOnBusyLink(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.nodes[1].proxy.SetDown(true)
	b := w.open(Options{}, 0, 1)
	u, other := w.user(b, 1), w.user(b, 2)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	ctx, cancel := context.WithTimeout(context.Background(), kit.WaitTimeout)
	defer cancel()
	stop := make(chan struct{})
	var others sync.WaitGroup
	others.Go(func() { // for example renewals of other sessions
		for {
			select {
			case <-stop:
				return
			default:
				other.do(other.release(1 << 40))
				time.Sleep(time.Millisecond)
			}
		}
	})
	w.nodes[0].setFault(ignoringAcquires, nil)
	c := u.acquire("x")
	var answered sync.WaitGroup
	ask := func() {
		if r, err := b.Do(ctx, c); err != nil || r.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", r, err)
		}
	}
	var last *link
	sentOnNewLink := func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		before := last
		if a := b.pending.Get(c.Key()); a != nil && a.State.sentOn != nil {
			last = a.State.sentOn
		}
		return last != before
	}
	answered.Go(ask)
	until(t, "the command is sent", sentOnNewLink)
	answered.Go(ask)
	until(t, "the command is resent to the leader", sentOnNewLink)
	w.nodes[1].proxy.SetDown(false)
	answered.Wait()
	close(stop)
	others.Wait()
}
