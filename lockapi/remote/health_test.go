package remote

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// wantGrant waits for the grant of a queued acquire.
func wantGrant(t *testing.T, events <-chan api.Outcome) {
	t.Helper()
	select {
	case o := <-events:
		if o.Kind != api.OutcomeGranted {
			t.Errorf("got %+v; want a grant", o)
		}
	case <-time.After(time.Minute): // the session's next renewal is twenty minutes away
		t.Error("the grant did not come")
	}
}

// A client waits for a lock, and sends nothing. Its node hangs with open connections. The
// client gets its grant from another node.
func TestGrantWhenNodeHangs(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	at0, at1 := w.open(Options{}, 0, 1), w.open(Options{}, 1)
	holder, waiter := w.user(at1, 1), w.user(at0, 2)
	until(t, "connected to the leader", func() bool { return at0.connectedTo() == "n0" })
	held := holder.do(holder.acquire("x"))
	events := waiter.attach()
	if r := waiter.do(waiter.acquire("x")); r.Status != api.StatusQueued {
		t.Fatalf("got %+v; want StatusQueued", r)
	}
	w.nodes[0].proxy.SetFrozen(true)
	holder.do(holder.release(held.Grant))
	wantGrant(t, events)
}

// On a slow disk, each copy of a command is one more fsync, which delays the next response.
func TestSlowResponsesCauseNoResends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := standaloneNode(t)
		n.setFault(late, nil)
		copiesOf := func(commands int) int {
			before := n.commands()
			for range commands {
				_, err := b.Do(t.Context(), openCommand(1))
				require.NoError(t, err)
				pass(time.Second)
			}
			return n.commands() - before
		}
		require.Greater(t, copiesOf(1), 1)
		require.Equal(t, 5, copiesOf(5))

		n.setFault(healthy, nil)
		copiesOf(1)
		n.setFault(late, nil)
		require.Greater(t, copiesOf(1), 1, "the timeout stays long after a fast response")
	})
}

// A node responds but has lost the leader, so it gets no events. A client that is waiting for
// events connects to another node.
func TestNodeWithoutLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.setLeader(1)
	b := w.open(Options{Spread: true}, 0, 1)
	u := w.user(b, 1)
	u.attach()
	before := b.connectedTo()
	cutOff := w.nodes[before[1]-'0']
	cutOff.mu.Lock()
	cutOff.leaderless = true
	cutOff.mu.Unlock()
	deadline := time.Now().Add(time.Minute)
	until(t, "connected to the other node", func() bool {
		if time.Now().After(deadline) {
			t.Error("still connected to a node without a leader")
		}
		return b.connectedTo() != "" && b.connectedTo() != before
	})
}

// A node that responds to heartbeats gets longer. Each further link gets twice as long.
func TestUnresponsiveLinksAreReplaced(t *testing.T) {
	for hung, checks := range map[bool]time.Duration{true: silentChecks, false: responseChecks} {
		scripted(t, func(t *testing.T, s *script, b *Backend) {
			s.hung.Store(hung)
			go func() { _, _ = b.Do(t.Context(), openCommand(1)) }()
			for backoff := range 3 {
				l, err := b.currentLink(t.Context())
				require.NoError(t, err)
				pass(time.Until(l.established.Add(checks*checkInterval<<backoff - 1)))
				require.NoError(t, l.ctx.Err(), "replaced too early")
				assert.Equal(t, hung, b.Diagnose() != nil)
				pass(2 * checkInterval)
				require.Error(t, l.ctx.Err(), "not replaced")
			}
		})
	}
}

func TestOnlyLinksWithSessionsArePinged(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		pass(time.Minute)
		assert.Zero(t, s.pings.Load())
		b.mu.Lock()
		b.addSession(7)
		b.mu.Unlock()
		pass(10 * (idleChecks + 1) * checkInterval)
		assert.EqualValues(t, 10, s.pings.Load())
		assert.EqualValues(t, 1, s.links.Load())
	})
}

func TestResponseResetsHealth(t *testing.T) {
	b, l := idleBackend()
	h := linkHealth{silent: 3, idle: 4, waited: 5}
	l.silent.Store(true)
	l.received.Store(2)
	l.pongs.Store(1)
	b.check(l, &h)
	assert.Equal(t, linkHealth{received: 2, pongs: 1, took: 5}, h)
	assert.False(t, l.silent.Load())
}

func TestManySessionsAllowLongerSilence(t *testing.T) {
	for sessions, extra := range map[int]int{1: 0, sessionsPerCheck: 1, 1 << 20: extraChecksMax} {
		assert.Empty(t, new(link).unhealthyReason(&linkHealth{silent: silentChecks + extra - 1, sessions: sessions}, 0))
		assert.Equal(t, "the node is silent",
			new(link).unhealthyReason(&linkHealth{silent: silentChecks + extra, sessions: sessions}, 0))
	}
}

// One address leads to a partitioned node, and later to a healthy one. The client keeps dialing,
// but sends its commands to neither of them twice.
func TestLeaderlessNodeIsKeptUntilOneHasALeader(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		b.mu.Lock()
		b.addSession(7)
		b.mu.Unlock()
		first, err := b.currentLink(t.Context())
		require.NoError(t, err)
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(2 * time.Second)
		require.Greater(t, s.links.Load(), int32(1), "the client does not look for another node")
		pass(time.Minute)
		require.NoError(t, first.ctx.Err(), "the client has moved to a node that is no better")
		require.Less(t, s.links.Load(), int32(45), "the client dials a cluster without a quorum every second")
		s.leaderless.Store(false)
		pass(2 * searchPauseMax)
		require.Error(t, first.ctx.Err(), "the client stays with a node without a leader")
	})
}

// A fleet's spare learns of the first leader while its client is between two dials.
func TestNewLeaderEndsThePause(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		first, err := b.currentLink(t.Context())
		require.NoError(t, err)
		s.leaderless.Store(true)
		b.mu.Lock()
		b.addSession(7)
		b.mu.Unlock()
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(time.Minute)
		for links := s.links.Load(); s.links.Load() == links; { // until the next dial
			pass(backoffMin)
		}
		pass(backoffMin)
		s.leaderless.Store(false)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n2", Draining: true}
		pass(backoffMin)
		require.Error(t, first.ctx.Err(), "the client waits out its pause")
	})
}

// All of a node's clients have stuck commands during an election. They must not all leave it then.
func TestLinkOutlastsAnElection(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		l := b.responsiveLink()
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(electionWait)
		l.markStuck()
		pass(electionWait)
		s.leaderless.Store(false)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n1"}
		pass(time.Minute)
		require.NoError(t, l.ctx.Err())
	})
}

// The client's node is partitioned, and its lease is so short that it retries a command early.
func TestShortLeaseDoesNotAwaitAnElection(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		l := b.responsiveLink()
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(0) // so that nothing is received after the command
		for range 2 {
			go func() { _, _ = b.Do(t.Context(), openCommand(1)) }()
			pass(stuckAfter)
		}
		require.Error(t, l.ctx.Err(), "the client still waits for its node")
	})
}

// A node that is shutting down waits for its clients, even if no node has a leader.
func TestDrainingNodeIsLeftDuringAnElection(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		l := b.responsiveLink()
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Draining: true}
		pass(backoffMin)
		require.Error(t, l.ctx.Err())
	})
}

// The process can have only one connection at a time.
func TestHungLinkGivesUpItsDescriptor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	var descriptor sync.Mutex
	b := w.open(Options{Spread: true, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		if !descriptor.TryLock() {
			return nil, &net.OpError{Op: "dial", Err: syscall.EMFILE}
		}
		conn, err := dial.TCP(ctx, address)
		if err != nil {
			descriptor.Unlock()
			return nil, err
		}
		return &countedConn{conn, sync.OnceFunc(descriptor.Unlock)}, nil
	}}, 0, 1)
	w.user(b, 1).attach()
	before := b.connectedTo()
	w.nodes[before[1]-'0'].proxy.SetFrozen(true)
	until(t, "connected to the other node", func() bool { return b.connectedTo() != "" && b.connectedTo() != before })
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c *countedConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}
