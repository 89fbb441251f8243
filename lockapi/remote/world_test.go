package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A world is a cluster as a client sees it: servers that share one state machine, each behind a
// proxy that can break, freeze or refuse connections.
type world struct {
	t       *testing.T
	machine *mem.Backend
	nodes   []*node

	mu     sync.Mutex
	leader int // the leader's index, or -1
}

func newWorld(t *testing.T, nodes int) *world {
	w := &world{t: t, machine: mem.New()}
	for i := range nodes {
		n := &node{w: w, id: fmt.Sprintf("n%d", i), cluster: "c1", Backend: w.machine.Another()}
		n.proxy = servers.Proxy(t, n.forward)
		w.nodes = append(w.nodes, n)
	}
	for _, n := range w.nodes {
		n.start()
	}
	t.Cleanup(func() {
		for _, n := range w.nodes {
			n.stop()
			n.proxy.Close()
			n.Backend.Close()
		}
		w.machine.Close()
	})
	return w
}

// setLeader makes node i the leader; -1 is none.
func (w *world) setLeader(i int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leader = i
}

// open returns a backend with the nodes of these indexes as endpoints.
func (w *world) open(o Options, nodes ...int) *Backend {
	w.t.Helper()
	var endpoints []string
	for _, i := range nodes {
		endpoints = append(endpoints, w.nodes[i].proxy.Address())
	}
	b, err := Open(endpoints, o)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { b.Close() })
	return b
}

// A node is a server over the shared machine that can fail in several ways.
type node struct {
	*mem.Backend
	w          *world
	id         string
	cluster    string
	after      []string // the predecessors of its cluster
	awaits     bool     // the cluster awaits its backup
	proxy      *tcpproxy.Proxy
	address    atomic.Value       // of the current server
	authorizer *access.Authorizer // of its policy; nil without one
	server     *rpc.Server
	service    *service.Service
	serving    sync.WaitGroup

	mu         sync.Mutex
	fault      fault
	failure    error // the error with which commands are refused; nil refuses none
	received   int   // number of commands
	leaderless bool  // reports no leader
	stalled    bool  // reports a stalled disk
	queue      []func()
}

// A fault is how a node treats commands.
type fault int

const (
	healthy          fault = iota
	ignoring               // neither executes commands nor responds
	notResponding          // executes commands but never responds
	refusingAcquires       // refuses only acquires with its failure
	ignoringAcquires       // ignores only acquires
	slow                   // executes one command every 10 ms
	late                   // executes each command after the client's first timeout
)

func (n *node) setFault(f fault, failure error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault, n.failure = f, failure
}

func (n *node) stall(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stalled = on
}

func (n *node) commands() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.received
}

// nextFault counts a command, and returns how to treat it.
func (n *node) nextFault() (fault, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.received++
	return n.fault, n.failure
}

func (n *node) Submit(c api.Command, answer func(api.Key, api.Result, error)) {
	f, failure := n.nextFault()
	switch {
	case failure != nil && (f != refusingAcquires || c.Op == api.OpAcquire):
		answer(c.Key(), api.Result{}, failure)
	case f == slow:
		n.runSlowly(func() { n.Backend.Submit(c, answer) })
	case f == late:
		time.AfterFunc(responseChecks*checkInterval*3/2, func() { n.Backend.Submit(c, answer) })
	case f == notResponding:
		n.Backend.Submit(c, func(api.Key, api.Result, error) {})
	case f == healthy, f == refusingAcquires, f == ignoringAcquires && c.Op != api.OpAcquire:
		n.Backend.Submit(c, answer)
	}
}

// runSlowly runs f 10 ms after the function before it.
func (n *node) runSlowly(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(n.queue, f)
	if len(n.queue) > 1 {
		return
	}
	go func() {
		for next := f; next != nil; {
			time.Sleep(10 * time.Millisecond)
			next()
			next = nil
			n.mu.Lock()
			n.queue = n.queue[1:]
			if len(n.queue) > 0 {
				next = n.queue[0]
			}
			n.mu.Unlock()
		}
	}()
}

func (n *node) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	f, failure := n.nextFault()
	if f == refusingAcquires || f == ignoringAcquires {
		return n.Backend.Attach(ctx, a)
	}
	if failure != nil {
		return nil, failure
	}
	if f != healthy {
		<-ctx.Done()
		return nil, lockapi.ErrUnknown
	}
	return n.Backend.Attach(ctx, a)
}

func (n *node) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	f, failure := n.nextFault()
	if failure != nil {
		return backend.View{}, failure
	}
	if f != healthy {
		<-ctx.Done()
		return backend.View{}, ctx.Err()
	}
	return n.Backend.Inspect(ctx, q)
}

func (n *node) Status(context.Context) (admin.Status, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	s := admin.Status{ClusterID: n.cluster, Node: n.id, Predecessors: n.after, AwaitsBackup: n.awaits}
	for i, other := range n.w.nodes {
		s.Nodes = append(s.Nodes, admin.NodeStatus{ID: other.id, Address: other.proxy.Address(), Voter: true, Alive: true})
		if i == n.w.leader {
			s.Leader = other.id
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leaderless {
		s.Leader = ""
	}
	s.Condition.Stalled = n.stalled
	return s, nil
}

func (n *node) start() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(n.w.t, err)
	n.service, err = service.New(n, service.Options{Node: servingtest.FuncsOf(n), Authorizer: n.authorizer})
	require.NoError(n.w.t, err)
	n.server = rpc.New(&host.Host{Service: n.service}, rpc.Options{})
	server := n.server
	n.serving.Go(func() { assert.NoError(n.w.t, server.Serve(l)) })
	n.address.Store(l.Addr().String())
}

func (n *node) stop() {
	n.server.Close()
	n.serving.Wait()
	_ = n.service.Close(context.Background())
}

// awaitDials waits until the node's proxy has accepted more connections.
func (n *node) awaitDials(t *testing.T, more int) {
	before := n.proxy.Accepted()
	until(t, "dialed again", func() bool { return n.proxy.Accepted() >= before+more })
}

// forward connects a client of the node's proxy to its current server.
func (n *node) forward(c *tcpproxy.Conn) {
	if address, started := n.address.Load().(string); started {
		c.Forward(address, nil)
	}
}

// blackHole returns the address of a server that accepts connections and never sends anything.
func blackHole(t *testing.T) string {
	return servers.Proxy(t, func(c *tcpproxy.Conn) { _, _ = io.Copy(io.Discard, c.FromClient) }).Address()
}

// until waits until a condition holds or the test has failed. Only the test binary's timeout limits
// it.
func until(t *testing.T, what string, condition func() bool) {
	for !condition() {
		if t.Failed() {
			t.Errorf("gave up waiting until %s", what)
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// connectedTo returns the id of the node that b is connected to; "" if there is none.
func (b *Backend) connectedTo() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.link == nil {
		return ""
	}
	return b.link.hello.Load().GetNode()
}

// A user is a session whose commands a test sends one by one.
type user struct {
	t      *testing.T
	b      backend.Backend
	id     api.SessionID
	secret api.Secret

	mu  sync.Mutex
	seq api.Seq
}

// user opens session n of a test.
func (w *world) user(b backend.Backend, n byte) *user {
	w.t.Helper()
	u := &user{t: w.t, b: b, secret: api.Secret{n, 9}}
	r := u.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(n)}, Secret: u.secret, TTL: api.Hour})
	if r.Status != api.StatusOK {
		w.t.Fatalf("open: %+v", r)
	}
	u.id = r.Session
	return u
}

// keepBusy sends commands until the test ends, so that b moves to the leader soon.
func (w *world) keepBusy(b *Backend) {
	u := w.user(b, 99)
	var running sync.WaitGroup
	w.t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := w.t.Context(); ctx.Err() == nil; time.Sleep(time.Millisecond) {
			c := u.release(1 << 40)
			c.Mark = c.Seq
			_, _ = b.Do(ctx, c)
		}
	})
}

// number sets a command's session and next sequence number.
func (u *user) number(c api.Command) api.Command {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.seq++
	c.Session, c.Seq, c.Mark = u.id, u.seq, 1
	return c
}

// do sends a command, and returns its response.
func (u *user) do(c api.Command) api.Result {
	r, err := u.b.Do(context.Background(), c)
	if err != nil {
		u.t.Errorf("op %d: %v", c.Op, err)
	}
	return r
}

func (u *user) acquire(name string) api.Command {
	return u.number(api.Command{
		Op: api.OpAcquire, Wait: api.Forever, Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	})
}

func (u *user) release(g api.GrantID) api.Command {
	return u.number(api.Command{Op: api.OpRelease, Grant: g})
}

func (u *user) attach() <-chan api.Outcome {
	u.t.Helper()
	events, err := u.b.Attach(context.Background(), backend.Attachment{Session: u.id, Secret: u.secret})
	require.NoError(u.t, err)
	return events
}

// is reports whether err matches all of these errors.
func is(err error, kinds ...error) bool {
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			return false
		}
	}
	return err != nil
}
