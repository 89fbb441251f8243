package remote

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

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
