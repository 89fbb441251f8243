package remote

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit"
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

// The disk of the only node stalls. The client looks for a better node, and keeps its link: a new
// one to the same node would only mean that all sessions are reattached.
func TestLinkIsKeptDuringAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // on a slow host, the link would be silent and so be replaced
		l := bufconn.Listen(1 << 16)
		n := serveAlone(t, l)
		var dials atomic.Int32
		b, err := Open([]string{"a:1"}, Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			dials.Add(1)
			return l.DialContext(ctx)
		}})
		require.NoError(t, err)
		defer b.Close()
		u := (&world{t: t}).user(b, 1)
		u.attach()
		before, err := b.currentLink(t.Context())
		require.NoError(t, err)
		n.stall(true)
		pass(time.Minute)
		require.Greater(t, dials.Load(), int32(4), "the client has not looked for a better node")
		now, err := b.currentLink(t.Context())
		require.NoError(t, err)
		require.True(t, now == before, "the client has another link")
		n.stall(false) // a new link can learn of this before the old one, and replace it
		pass(time.Minute)
		require.True(t, !before.hello.Load().GetDraining() || before.ctx.Err() != nil, "the stall is not over")
		require.Equal(t, api.StatusOK, u.do(u.acquire("x")).Status)
	})
}

// The leader's disk stalls. Its clients use the other node, and stay there, though that still names
// this leader. They return after the stall.
func TestStalledLeaderIsAvoided(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	w.user(b, 1).attach()
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	w.nodes[0].stall(true)
	until(t, "connected to the other node", func() bool { return b.connectedTo() == "n1" })
	before, err := b.currentLink(t.Context())
	require.NoError(t, err)
	w.nodes[0].awaitDials(t, 2)
	if now, err := b.currentLink(t.Context()); now != before {
		t.Error("the client has another link", err)
	}
	w.nodes[0].stall(false)
	until(t, "connected to the leader again", func() bool { return b.connectedTo() == "n0" })
}

// However slow the cluster has been, a hung node is left in time for the shortest lease.
func TestSlownessDoesNotOutlastALease(t *testing.T) {
	for _, ttl := range []time.Duration{3 * time.Second, 6 * time.Second, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newSwitchboard(t)
			b := s.open("a:1", "b:1")
			open := openCommand(2)
			open.TTL = api.Duration(ttl)
			s.reroute(func(string, int) route { return route{handshake: 2 * slowHandshake} })
			for range 2 * slowEventsMax {
				b.responsiveLink().close()
				_, err := b.Do(t.Context(), open)
				require.NoError(t, err)
			}
			pass(time.Second)
			s.reroute(func(string, int) route { return route{} })
			s.silence(never)
			began := time.Now()
			_, err := b.Do(t.Context(), openCommand(3))
			require.NoError(t, err)
			require.Less(t, time.Since(began), ttl/2) // in virtual time
		})
	}
}

// A starved node without a leader is late with its pongs. That lifts no pause.
func TestLatePongsCauseNoHandshakes(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		go func() { _, _ = b.Do(t.Context(), openCommand(1)) }()
		pass(time.Minute)
		c := &connector{b: b, link: b.responsiveLink(), rank: rankLeaderless}
		c.link.silent.Store(true)
		require.True(t, c.nodeIsNotReady())
		c.unhealthySince = new(checkpoint)
		require.False(t, c.nodeIsNotReady(), "a hung node will report no leader")
	})
}

// Every node takes 3 s to respond, for minutes. The client stops taking that for a hang, but is as
// quick as before to notice one afterwards.
func TestSlowClusterGetsNoMoreDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		dialsDuringDelays := func(delays int) map[string]int {
			s.reroute(func(string, int) route { return route{handshake: 10 * time.Second} })
			for range delays {
				s.silence(3 * time.Second)
				_, err := b.Do(t.Context(), openCommand(2))
				require.NoError(t, err)
				pass(time.Second)
				_, err = b.Do(t.Context(), openCommand(2)) // a prompt response proves nothing
				require.NoError(t, err)
				pass(time.Second)
			}
			dials, _ := s.counts()
			return dials
		}
		for range 2 {
			require.NotEmpty(t, dialsDuringDelays(slowEventsMax))
			require.Empty(t, dialsDuringDelays(30))
			pass(slowMemory)
		}
	})
}

// The node at which a client has queued for its handshake is still busy with the other clients.
func TestSlowHandshakeLengthensTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		s.reroute(func(string, int) route { return route{handshake: 2 * slowHandshake} })
		b := s.open("a:1", "b:1")
		s.reroute(func(string, int) route { return route{} })
		s.silence(silentChecks * checkInterval * 3 / 2)
		_, err := b.Do(t.Context(), openCommand(2))
		require.NoError(t, err)
		dials, _ := s.counts()
		require.Empty(t, dials)
	})
}

func TestElectionWaitLeavesMostOfTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for ttl, want := range map[time.Duration]time.Duration{0: 1, 5: 1, 10: 2, 60: 4} {
			c := &connector{b: &Backend{shortestTTL: ttl * time.Second}}
			c.awaitElection(4 * time.Second)
			require.Equal(t, want*time.Second, time.Until(c.search.electionUntil))
		}
	})
}

// A partition ends while a dial is connecting. That wait says nothing about the node.
func TestSlowConnectCausesNoLongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1")
		s.reroute(func(string, int) route { return route{connect: 12 * time.Second, draining: true} })
		b.responsiveLink().close()
		pass(13 * time.Second)
		require.True(t, b.responsiveLink().hello.Load().GetDraining())
		s.reroute(func(string, int) route { return route{} })
		pass(searchPauseMax)
		require.False(t, b.responsiveLink().hello.Load().GetDraining())
	})
}

// One node is dead, and the client is queued at the other two.
func TestQueuedClientRarelyDialsADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1", "c:1")
		dead := b.responsiveLink()
		s.reroute(func(address string, _ int) route {
			if address == dead.address {
				return route{err: syscall.ECONNREFUSED}
			}
			return route{handshake: never}
		})
		dead.close()
		pass(3 * searchPauseMax)
		dials, _ := s.counts()
		require.Equal(t, 3, dials[dead.address])
	})
}

// The client's node is stopping. Another has just restarted, and has a long queue.
func TestDrainingLinkIsKeptDuringAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		s.reroute(func(_ string, nth int) route {
			switch nth {
			case 1:
				return route{draining: true}
			case 2:
				return route{handshake: 10 * time.Second}
			}
			return route{err: syscall.ECONNREFUSED}
		})
		b.responsiveLink().close()
		pass(5 * time.Second)
		require.NotNil(t, b.responsiveLink())
	})
}
