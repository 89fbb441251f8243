package remote

import (
	"cmp"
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

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A link responds while its replacement is being dialed. It stays, unless it has failed a call.
func TestLinkThatCatchesUpIsKept(t *testing.T) {
	t.Parallel()
	for _, failed := range []bool{false, true} {
		w := newWorld(t, 1)
		var gate sync.RWMutex
		dialing := make(chan struct{}, 1)
		o := patient
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if !gate.TryRLock() {
				wait.Wake(dialing)
				gate.RLock()
			}
			gate.RUnlock()
			return dial.TCP(ctx, address)
		}
		b := w.open(o, 0)
		l, err := b.currentLink(t.Context())
		require.NoError(t, err)
		gate.Lock()
		if failed {
			l.markFailed()
		} else {
			l.markStuck()
		}
		<-dialing
		w.user(b, 1)
		gate.Unlock()
		until(t, "kept or replaced", func() bool { return !l.isFaulty() || l.ctx.Err() != nil })
		require.NotEqual(t, failed, l.ctx.Err() == nil, "a slow link was replaced, or a failed one kept")
	}
}

func TestFirstDialsAreSimultaneous(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		o := Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			dials.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		endpoints := []string{"n1:1", "n2:1", "n3:1"}
		require.NoError(t, Check(endpoints, o))
		b, err := Open(endpoints, o)
		require.NoError(t, err)
		defer b.Close()
		synctest.Wait()
		if n := dials.Load(); n != 3 {
			t.Errorf("%d dials, want one per endpoint, and none for Check", n)
		}
	})
}

// Whichever responds first, a new client takes the best node.
func TestFirstLinkIsTheBest(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.setLeader(1)
	for range 20 {
		b := w.open(patient, 0, 1, 2)
		require.NoError(t, b.Reach(t.Context()))
		require.Equal(t, "n1", b.connectedTo())
	}
}

// A route is what happens to one connection.
type route struct {
	err                error
	draining, deposed  bool
	connect, handshake time.Duration // how long each takes
}

const never = 1000 * time.Hour

// A switchboard connects several addresses to real servers, in virtual time. It fails the test
// if an address has two handshakes.
type switchboard struct {
	t                          *testing.T
	healthy, draining, deposed *bufconn.Listener

	mu    sync.Mutex
	route func(address string, nth int) route // nth counts from 0, since reroute
	dials []string
	conns map[*routedConn]bool // the open ones
}

type routedConn struct {
	net.Conn
	board       *switchboard
	address     string
	closed      chan struct{}
	silentUntil time.Time // guarded by board.mu, like greeted
	greeted     bool
}

func newSwitchboard(t *testing.T) *switchboard {
	s := &switchboard{t: t, conns: make(map[*routedConn]bool)}
	s.healthy, s.draining = bufconn.Listen(1<<16), bufconn.Listen(1<<16)
	s.deposed = bufconn.Listen(1 << 16)
	serveAlone(t, s.deposed).setFault(ignoring, nil)
	serveAlone(t, s.healthy)
	serveAlone(t, s.draining).stall(true)
	pass(time.Second)
	s.reroute(func(string, int) route { return route{} })
	return s
}

// open returns a connected client with an attached session.
func (s *switchboard) open(endpoints ...string) *Backend {
	b, err := Open(endpoints, Options{Dial: s.dial})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = b.Close() })
	(&world{t: s.t}).user(b, 1).attach()
	return b
}

func (s *switchboard) reroute(to func(address string, nth int) route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.route, s.dials = to, nil
}

// silence delays everything on the open connections.
func (s *switchboard) silence(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.silentUntil = time.Now().Add(d)
	}
}

// counts returns each address's dials since reroute, and the number of open connections.
func (s *switchboard) counts() (dials map[string]int, open int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dials = make(map[string]int)
	for _, address := range s.dials {
		dials[address]++
	}
	return dials, len(s.conns)
}

func (s *switchboard) dial(ctx context.Context, address string) (net.Conn, error) {
	s.mu.Lock()
	r := s.route(address, len(s.dials))
	s.dials = append(s.dials, address)
	s.mu.Unlock()
	if !wait.For(ctx, nil, r.connect) || r.err != nil {
		return nil, cmp.Or(r.err, ctx.Err())
	}
	listener := s.healthy
	if r.draining {
		listener = s.draining
	} else if r.deposed {
		listener = s.deposed
	}
	conn, err := listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	c := &routedConn{Conn: conn, board: s, address: address, closed: make(chan struct{})}
	c.silentUntil = time.Now().Add(r.handshake)
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.conns {
		assert.False(s.t, other.address == address && !other.greeted, "two handshakes at %s", address)
	}
	s.conns[c] = true
	return c, nil
}

func (c *routedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.board.mu.Lock()
	delay := time.Until(c.silentUntil)
	c.board.mu.Unlock()
	wait.For(context.Background(), c.closed, delay)
	c.board.mu.Lock()
	defer c.board.mu.Unlock()
	c.greeted = true
	return n, err
}

func (c *routedConn) Close() error {
	c.board.mu.Lock()
	defer c.board.mu.Unlock()
	if c.board.conns[c] {
		delete(c.board.conns, c)
		close(c.closed)
	}
	return c.Conn.Close()
}

func TestSlowHandshakesAreNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		slow := func(_ string, nth int) route { return route{handshake: time.Duration(7+2*nth) * time.Second} }
		once := map[string]int{"a:1": 1, "b:1": 1, "c:1": 1}
		s.reroute(slow)
		b := s.open("a:1", "b:1", "c:1")
		for range 3 { // the first link, and two failovers
			pass(time.Minute)
			dials, open := s.counts()
			require.Equal(t, once, dials)
			require.Equal(t, 1, open, "the client keeps a spare")
			s.reroute(slow)
			b.responsiveLink().close()
		}
	})
}

func TestHealthyNodeGetsTheOnlyDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1", "c:1")
		for range 10 {
			s.reroute(func(string, int) route { return route{handshake: staggerAfterHandshake / 2} })
			before := b.responsiveLink()
			before.close()
			pass(time.Minute)
			dials, _ := s.counts()
			require.Equal(t, map[string]int{b.responsiveLink().address: 1}, dials)
			require.Zero(t, dials[before.address])
		}
	})
}

func TestSearchPassesADeadAddress(t *testing.T) {
	for delay, dead := range map[time.Duration]route{
		0: {err: syscall.ECONNREFUSED}, staggerAfterConnect: {connect: never}, staggerAfterHandshake: {handshake: never},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSwitchboard(t)
			b := s.open("a:1", "b:1", "c:1")
			s.reroute(func(_ string, nth int) route { return map[int]route{0: dead}[nth] })
			b.responsiveLink().close()
			pass(delay)
			require.NotNil(t, b.responsiveLink())
			_, open := s.counts()
			require.Equal(t, 1, open, "a node still has the client in its queue")
		})
	}
}

// A fleet's name lists its spares too.
func TestSearchPassesManyNodesThatCannotServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1", "c:1", "d:1", "e:1", "f:1", "g:1", "h:1")
		pass(checkInterval) // the connector forgets its first dials once it notices a response
		s.reroute(func(_ string, nth int) route { return route{draining: nth < 6} })
		b.responsiveLink().close()
		synctest.Wait()
		dials, _ := s.counts()
		require.Len(t, dials, 7)
		require.False(t, b.responsiveLink().hello.Load().GetDraining())
	})
}

// The only address is a load balancer, which sends two more connections to its hung node.
func TestSearchPassesAHungNodeAtItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		twoHang := func(_ string, nth int) route { return map[bool]route{true: {handshake: never}}[nth < 2] }
		s.reroute(twoHang)
		began := time.Now()
		b := s.open("a:1")
		require.Less(t, time.Since(began), dialTimeout)
		for range 2 {
			pass(time.Minute)
			before := b.responsiveLink()
			s.reroute(twoHang)
			s.silence(never)
			go func() { _, _ = b.Do(t.Context(), openCommand(2)) }()
			pass(3 * time.Second)
			require.Error(t, before.ctx.Err(), "the client still waits for the hung node")
		}
	})
}

// A deposed leader greets the client long before the busy node that could serve it.
func TestDeposedLeaderDoesNotHideASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		deposed := b.responsiveLink()
		s.reroute(func(address string, _ int) route {
			if address == deposed.address {
				return route{deposed: true}
			}
			return route{handshake: 2 * time.Second}
		})
		deposed.close()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := b.Do(ctx, openCommand(2))
		require.NoError(t, err)
	})
}

func TestOnlyAddressIsSlow(t *testing.T) {
	for _, slow := range []route{{connect: 3 * connectTimeout}, {handshake: 3 * onlyAddressTimeout}} {
		synctest.Test(t, func(t *testing.T) {
			s := newSwitchboard(t)
			s.reroute(func(string, int) route { return slow })
			b, err := Open([]string{"a:1"}, Options{Dial: s.dial})
			require.NoError(t, err)
			defer b.Close()
			pass(30 * time.Second)
			require.NotNil(t, b.responsiveLink())
		})
	}
}

func TestEndOfAPartitionIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		for _, lasts := range []time.Duration{3 * time.Second, 40 * time.Second} {
			s.reroute(func(string, int) route { return route{connect: never} })
			b.responsiveLink().close()
			pass(lasts)
			s.reroute(func(string, int) route { return route{} })
			pass(connectTimeout)
			require.NotNil(t, b.responsiveLink())
		}
	})
}

func TestSearchEndsIfTheLinkRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		before := b.responsiveLink()
		s.reroute(func(string, int) route { return route{handshake: 10 * time.Second} })
		s.silence(5 * time.Second)
		pass(6 * time.Second)
		dials, open := s.counts()
		require.NotEmpty(t, dials)
		require.Equal(t, 1, open)
		require.Same(t, before, b.responsiveLink())
	})
}

// A node restarts with a long queue. A try must not fail as if nothing listened there.
func TestSlowDialReplacesAnEarlierError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1")
		s.reroute(func(string, int) route { return route{err: syscall.ECONNREFUSED} })
		b.responsiveLink().close()
		pass(time.Minute)
		require.ErrorContains(t, b.Diagnose(), "refused")
		s.reroute(func(string, int) route { return route{handshake: never} })
		pass(2 * helloTimeout)
		require.NotContains(t, b.Diagnose().Error(), "refused")
	})
}

// The process has one descriptor, and its dial reaches a hung node.
func TestHungDialGivesUpItsDescriptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwitchboard(t)
		b := s.open("a:1", "b:1", "c:1")
		s.reroute(func(_ string, nth int) route {
			if nth == 0 {
				return route{handshake: never}
			}
			return map[int]route{1: {err: syscall.EMFILE}}[len(s.conns)]
		})
		b.responsiveLink().close()
		pass(2 * onlyAddressTimeout)
		require.NotNil(t, b.responsiveLink())
	})
}

// The advertised addresses are unreachable, and a failure has made the client forget which of its
// endpoints leads to the leader.
func TestLeaderIsFoundBehindNAT(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	routes := map[string]string{"a:1": w.nodes[0].proxy.Address(), "b:1": w.nodes[1].proxy.Address()}
	o := patient
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if routes[address] == "" {
			return nil, syscall.EHOSTUNREACH
		}
		return dial.TCP(ctx, routes[address])
	}
	b, err := Open([]string{"a:1", "b:1"}, o)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.Reach(t.Context()))
	w.nodes[0].proxy.SetDown(true)
	until(t, "connected to the follower", func() bool { return b.connectedTo() == "n1" })
	w.nodes[0].proxy.SetDown(false)
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
}

// Any program could listen at the leader's address, and would get the auth token.
//
//fault:auth-token-goes-to-members
func TestPlaintextAuthTokenStaysAtTheEndpoints(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n2", LeaderAddress: "b:1"}
		pass(2 * moveAfterMax)
		require.EqualValues(t, 1, s.links.Load())
	})
}

// The leader advertises an address that the client must not dial, but an endpoint leads there too.
func TestRestrictedClientFindsTheLeaderAmongItsEndpoints(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	routes := map[string]string{"a:1": w.nodes[0].proxy.Address(), "b:1": w.nodes[1].proxy.Address()}
	o := patient
	o.EndpointsOnly = true
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		assert.Contains(t, routes, address)
		return dial.TCP(ctx, routes[address])
	}
	w.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{"a:1", "b:1"}, o)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.Reach(t.Context()))
	w.nodes[0].proxy.SetDown(false)
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
}

func TestIdleClientMovesToTheLeaderLater(t *testing.T) {
	scriptedWith(t, Options{}, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n2", LeaderAddress: "b:1"}
		pass(moveAfterMin - checkInterval)
		require.EqualValues(t, 1, s.links.Load())
		pass(moveAfterMax)
		require.EqualValues(t, 2, s.links.Load())
		require.Equal(t, "b:1", b.responsiveLink().address)
	})
}
