package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/memnet"
	"github.com/lockd-io/lockd/transport"
)

func TestMain(m *testing.M) {
	// The clauses of the backend's contract run in real time, and mostly wait.
	_ = flag.Set("test.parallel", "8") // never fails; the command line overrides it
	leaktest.Main(m)
}

// testTimeout bounds every wait in a test. It is normally much longer than needed.
const testTimeout = clustertest.Timeout

// A testCluster is a few nodes in this process, in virtual time.
type testCluster struct {
	t      testing.TB
	dir    string
	host   testHost
	wiring wiring.Extras // of every node, apart from its port
	key    []byte
	expect int
	tune   func(*Config)
	// prepare, if not nil, is called after a node's state machine is created and before the node
	// starts.
	prepare func(*testNode)
	// verifySnapshot, if not nil, replaces the restore of each new snapshot.
	verifySnapshot func(io.Reader) error
	// inboxBytes is each node's inbox limit; 0 is the default.
	inboxBytes int
	clockStep  atomic.Int64 // added to the clocks of years
	awaiting   bool         // the cluster is bootstrapped with AwaitBackup
	knows      api.Level    // the level that new nodes advertise; 0 is the latest
	years      []int        // in which the nodes' wall clocks start; nil is the present

	mu          sync.Mutex // guards the fields below
	nodes       map[string]*testNode
	partitionOf map[string]int          // nodes with different numbers cannot reach each other
	blocked     map[transport.Kind]bool // stream kinds that are refused
}

// A testNode is a node with its directory and address, which it keeps when it is restarted.
type testNode struct {
	internalNode
	id           string
	address      string
	listener     *breakable
	port         *transport.Port
	stateMachine *testFSM
	disk         bubble.Mutex // while locked, the node's log writes block
	writing      atomic.Bool  // a write is blocked on disk
	writeTime    atomic.Int64 // the node's measured latency in nanoseconds; 0 if unknown
}

// alterReport makes all nodes look alike but for writeTime, so that leadership moves
// only if a test causes that.
func (c *testNode) alterReport(r *placement.LatencyReport) {
	r.Write, r.Delay = time.Duration(c.writeTime.Load()), 0
	r.Uptime += time.Hour
	for id := range r.Links {
		r.Links[id] = placement.Link{}
	}
}

// A testFSM wraps the state machine of a node.
type testFSM struct {
	raft.FSM
	mu    bubble.Mutex // while locked, the next entry blocks
	waits atomic.Bool  // an entry is blocked on mu
	// alter may change an entry before it is applied.
	alter atomic.Pointer[func(*raft.Log)]
	// onRestore is called before a snapshot is restored, and delays it.
	onRestore atomic.Pointer[func()]
	// onSnapshot is called before a snapshot is taken.
	onSnapshot atomic.Pointer[func()]
}

func (b *testFSM) Snapshot() (raft.FSMSnapshot, error) {
	if observe := b.onSnapshot.Load(); observe != nil {
		(*observe)()
	}
	return b.FSM.Snapshot()
}

func (b *testFSM) Restore(r io.ReadCloser) error {
	if hold := b.onRestore.Load(); hold != nil {
		(*hold)()
	}
	return b.FSM.Restore(r)
}

func (b *testFSM) Apply(log *raft.Log) any {
	b.waits.Store(true)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waits.Store(false)
	if alter := b.alter.Load(); alter != nil {
		own := *log
		(*alter)(&own)
		log = &own
	}
	return b.FSM.Apply(log)
}

// A breakable listener can close all connections that it has accepted.
type breakable struct {
	net.Listener
	mu   sync.Mutex
	open map[net.Conn]struct{}
}

type breakableConn struct {
	net.Conn
	listener *breakable
}

func (g *breakable) Accept() (net.Conn, error) {
	c, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	out := &breakableConn{c, g}
	g.open[out] = struct{}{}
	return out, nil
}

func (c *breakableConn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.open, c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}

// breakAll closes all accepted connections.
func (g *breakable) breakAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.open {
		c.(*breakableConn).Conn.Close()
	}
}

// newTestCluster starts a cluster of n nodes named a, b, c and so on. Call it in a bubble.
func newTestCluster(t testing.TB, n int, tune func(*Config)) *testCluster {
	t.Helper()
	return newTestClusterWith(t, n, tune, func(*testCluster) {})
}

// newRealCluster is newTestCluster with real sockets and in real time. Its heartbeat timeout is so
// long that a busy host causes no election.
func newRealCluster(t testing.TB, n int) *testCluster {
	t.Helper()
	return newTestClusterWith(t, n,
		func(c *Config) { c.HeartbeatTimeout = 4 * time.Second },
		func(w *testCluster) { w.wiring = wiring.Extras{Network: transport.TCP{}} })
}

// newTestClusterWith calls change before the nodes start.
func newTestClusterWith(t testing.TB, n int, tune func(*Config), change func(*testCluster)) *testCluster {
	t.Helper()
	w := &testCluster{
		t: t, dir: t.TempDir(), host: newTestHost(), key: make([]byte, 32), expect: n, tune: tune,
		nodes: make(map[string]*testNode), partitionOf: make(map[string]int),
		blocked: make(map[transport.Kind]bool),
	}
	w.wiring = w.host.wiring()
	rand.Read(w.key)
	change(w)
	t.Cleanup(w.close)
	for i := range n {
		w.nodes[string(rune('a'+i))] = &testNode{id: string(rune('a' + i))}
	}
	for id := range w.nodes {
		w.listen(id)
	}
	for id := range w.nodes {
		w.start(id)
	}
	for _, c := range w.all() {
		if w.awaiting {
			w.awaits(c)
			continue
		}
		w.ready(c)
	}
	return w
}

// newNeighbor starts another cluster, of one node, with the same network and key.
func (w *testCluster) newNeighbor(tune func(*Config)) *testCluster {
	return newTestClusterWith(w.t, 1, tune, func(other *testCluster) {
		other.host, other.wiring = w.host, w.wiring
		other.key = w.key
	})
}

func (w *testCluster) all() []*testNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []*testNode
	for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
		if c := w.nodes[id]; c.Node != nil {
			all = append(all, c)
		}
	}
	return all
}

// listen opens the node's port, at its old address if it had one.
func (w *testCluster) listen(id string) {
	w.t.Helper()
	c := w.nodes[id]
	l, err := w.wiring.Network.Listen(cmp.Or(c.address, "127.0.0.1:0"))
	require.NoError(w.t, err)
	c.listener = &breakable{Listener: l, open: make(map[net.Conn]struct{})}
	c.port = transport.NewPort(c.listener, transport.Options{Network: w.wiring.Network})
	c.address = l.Addr().String()
}

// start opens the node.
func (w *testCluster) start(id string) {
	w.t.Helper()
	c := w.nodes[id]
	cfg := Config{
		ID: id, DataDir: filepath.Join(w.dir, id), Wiring: w.wiring, ClusterKey: w.key, BootstrapExpect: w.expect,
		BootstrapWait: time.Millisecond,
	}
	cfg.Wiring.Port = c.port
	if os.Getenv("TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("at", id)
	}
	for _, other := range w.nodes {
		cfg.Join = append(cfg.Join, other.address)
	}
	if w.tune != nil {
		w.tune(&cfg)
	}
	c.stateMachine = new(testFSM)
	if w.prepare != nil {
		w.prepare(c)
	}
	n, err := openNode(cfg, testHooks{
		alterReport: c.alterReport, inboxBytes: w.inboxBytes, knows: w.knows,
		digestEvery: 100 * time.Millisecond, wallClock: w.clockOf(id), verifySnapshot: w.verifySnapshot,
		refuseStream: func(kind transport.Kind, peer string) bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.partitionOf[peer] != w.partitionOf[id] || w.blocked[kind]
		},
		wrapFSM: func(own raft.FSM) raft.FSM { c.stateMachine.FSM = own; return c.stateMachine },
		onLogWrite: func() { // waits while a test has locked the disk
			c.writing.Store(true)
			c.disk.Lock()
			c.writing.Store(false)
			c.disk.Unlock()
		},
	})
	require.NoError(w.t, err)
	w.mu.Lock()
	c.Node = n
	w.mu.Unlock()
}

// kill closes a node without transferring leadership.
func (w *testCluster) kill(c *testNode) {
	w.t.Helper()
	err := c.Node.Abort()
	c.port.Close()
	w.mu.Lock()
	c.Node = nil
	w.mu.Unlock()
	if err != nil {
		stacks := make([]byte, 1<<20) // shows where a slow Abort was blocked
		w.t.Errorf("closing %s: %v\n%s", c.id, err, stacks[:runtime.Stack(stacks, true)])
	}
}

// restart starts a node that was killed.
func (w *testCluster) restart(c *testNode) {
	w.t.Helper()
	w.listen(c.id)
	w.start(c.id)
}

// partition isolates the given nodes from the rest. Without arguments it heals the partition.
func (w *testCluster) partition(some ...*testNode) {
	w.mu.Lock()
	clear(w.partitionOf)
	for _, c := range some {
		w.partitionOf[c.id] = 1
	}
	w.mu.Unlock()
	for _, c := range w.all() {
		c.listener.breakAll()
	}
}

// blockStreams refuses all streams of a kind until it is called with false.
func (w *testCluster) blockStreams(kind transport.Kind, silent bool) {
	w.mu.Lock()
	w.blocked[kind] = silent
	w.mu.Unlock()
	if silent {
		for _, c := range w.all() {
			c.listener.breakAll()
		}
	}
}

func (w *testCluster) close() {
	for _, c := range w.all() {
		w.kill(c)
	}
}

func (w *testCluster) context() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), testTimeout)
}

// ctx returns a context that ends after testTimeout, or with the test.
func (w *testCluster) ctx() context.Context {
	ctx, cancel := w.context()
	w.t.Cleanup(cancel)
	return ctx
}

func (w *testCluster) ready(c *testNode) {
	w.t.Helper()
	if err := c.WaitHealthy(w.ctx()); err != nil {
		w.t.Fatalf("node %s: %v", c.id, err)
	}
}

// leader waits until a live node is the leader.
func (w *testCluster) leader() *testNode {
	w.t.Helper()
	var found *testNode
	w.until("a leader", func() bool {
		for _, c := range w.all() {
			if c.leadership.Current().Proposer != nil && c.Health() == nil {
				found = c
			}
		}
		return found != nil
	})
	return found
}

// successorOf waits until a node other than old is the leader.
func (w *testCluster) successorOf(old *testNode) (next *testNode) {
	w.t.Helper()
	w.until("another leader", func() bool {
		for _, c := range w.all() {
			if c != old && c.leadership.Current().Proposer != nil {
				next = c
			}
		}
		return next != nil
	})
	return next
}

// follower returns a node that is not the leader now.
func (w *testCluster) follower() *testNode {
	w.t.Helper()
	_, follower := w.leaderAndFollower()
	return follower
}

// leaderAndFollower returns two distinct nodes. Separate calls to leader and follower may return
// the same one.
func (w *testCluster) leaderAndFollower() (leader, follower *testNode) {
	w.t.Helper()
	leader = w.leader()
	follower = slices.DeleteFunc(w.all(), func(c *testNode) bool { return c == leader })[0]
	w.ready(follower)
	return leader, follower
}

func (w *testCluster) until(what string, holds func() bool) {
	w.t.Helper()
	clustertest.Eventually(w.t, what, holds)
}

// A testSession is a session with its next sequence number.
type testSession struct {
	w      *testCluster
	id     api.SessionID
	secret api.Secret
	seq    api.Seq
}

func (w *testCluster) open(at *testNode, ttl time.Duration) *testSession {
	w.t.Helper()
	p := &testSession{w: w}
	rand.Read(p.secret[:])
	r := w.do(at, api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: p.secret, TTL: api.Duration(ttl), Label: "test",
	})
	if r.Status != api.StatusOK {
		w.t.Fatalf("open: %+v", r)
	}
	p.id = r.Session
	return p
}

// do sends a command to a node and waits for the response.
func (w *testCluster) do(at *testNode, c api.Command) api.Result {
	w.t.Helper()
	ctx, cancel := w.context()
	defer cancel()
	r, err := at.Do(ctx, c)
	if err != nil {
		w.t.Fatalf("at %s: %v", at.id, err)
	}
	return r
}

// want is like do, but stops the test unless the response has the given status.
func (w *testCluster) want(at *testNode, c api.Command, status api.Status) {
	w.t.Helper()
	if r := w.do(at, c); r.Status != status {
		w.t.Fatalf("%v at %s: %+v, want %v", c.Op, at.id, r, status)
	}
}

// A response is the result of a Submit.
type response struct {
	result api.Result
	err    error
}

// A submission is a submitted command and its responses so far.
type submission struct {
	w        *testCluster
	answered chan struct{} // closed by the first response
	mu       sync.Mutex
	received []response
}

func (w *testCluster) submit(at *testNode, c api.Command) *submission {
	a := &submission{w: w, answered: make(chan struct{})}
	at.internal().Submit(c, func(_ api.Key, r api.Result, err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.received = append(a.received, response{r, err})
		if len(a.received) == 1 {
			close(a.answered)
		}
	})
	return a
}

func (a *submission) responses() []response {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.received
}

// response waits for the first response.
func (a *submission) response() response {
	a.w.t.Helper()
	a.w.until("an answer", func() bool { return len(a.responses()) > 0 })
	return a.responses()[0]
}

func (p *testSession) next(c api.Command) api.Command {
	p.seq++
	c.Session, c.Seq, c.Mark = p.id, p.seq, 1
	return c
}

func (p *testSession) acquire(name string, wait api.Duration) api.Command {
	return p.next(api.Command{Op: api.OpAcquire, Wait: wait, Owner: fmt.Sprintf("~1.%d", p.seq),
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}})
}

func (p *testSession) release(g api.GrantID) api.Command {
	return p.next(api.Command{Op: api.OpRelease, Grant: g})
}

func (p *testSession) attachment(renewal api.Seq) backend.Attachment {
	return backend.Attachment{Session: p.id, Renewal: renewal, Secret: p.secret}
}

// testDelay is the one-way delay between nodes, as within a data center.
const testDelay = 250 * time.Microsecond

// A testHost runs nodes in virtual time. It has a network of its own.
type testHost struct{ memnet.Host }

func newTestHost() testHost { return testHost{memnet.New(testDelay).Host("127.0.0.1")} }

func (h testHost) wiring() wiring.Extras { return wiring.Extras{Network: h, Clock: bubble.Clock} }

// addresses returns n new addresses, in ascending order.
func (h testHost) addresses(n int) (all []string) {
	for range n {
		all = append(all, h.Address())
	}
	return all
}
