package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

func TestAcquireAndRelease(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	one, two := w.user(b, 1), w.user(b, 2)
	events := two.attach()
	held := one.do(one.acquire("x"))
	if held.Status != api.StatusOK || held.Index == 0 || held.Order == 0 || held.Token == 0 {
		t.Fatalf("got %+v; want a grant with an index, an order and a token", held)
	}
	if r := two.do(two.acquire("x")); r.Status != api.StatusQueued {
		t.Fatalf("got %+v; want StatusQueued", r)
	}
	released := one.do(one.release(held.Grant))
	if granted := <-events; granted.Kind != api.OutcomeGranted || granted.Event != 1 ||
		granted.Result.Index != released.Index {
		t.Errorf("got %+v; want the grant as event 1, in the release's entry", granted)
	}
	if r := two.do(two.number(api.Command{Op: api.OpClose})); r.Status != api.StatusOK {
		t.Errorf("close: %+v", r)
	}
	if o := <-events; o.Kind != api.OutcomeEnded {
		t.Errorf("got %+v; want the session's end", o)
	}
	if o, open := <-events; open {
		t.Errorf("after the end: %+v", o)
	}
	if r := two.do(two.acquire("x")); r.Status != api.StatusSessionGone {
		t.Errorf("after the end: %+v", r)
	}
	if c := b.Capabilities(); c.Survives != capability.SurvivesMinority || c.Backend != "lockd" || !c.Copies {
		t.Errorf("got %+v; want the backend lockd, which survives a minority and detects copies", c)
	}
}

// TestLostResponses: commands that were executed, but not answered, are resent on the next
// link, and take effect once.
func TestLostResponses(t *testing.T) {
	w := newWorld(t, 1)
	n := w.nodes[0]
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	u.attach()
	for round := range 3 {
		n.setFault(notResponding, nil)
		before := n.commands()
		const many = 20
		var results [many]api.Result
		var wg sync.WaitGroup
		for i := range many {
			c := u.acquire(fmt.Sprintf("x%d/%d", round, i))
			wg.Go(func() { results[i] = u.do(c) })
		}
		// more if the client has tried another link
		until(t, "all commands are sent", func() bool { return n.commands() >= before+many })
		n.setFault(healthy, nil)
		n.proxy.Reset()
		wg.Wait()
		for _, r := range results {
			if r.Status != api.StatusOK || r.Count != 1 {
				t.Errorf("got %+v; want one grant", r)
			}
		}
	}
}

// TestRestarts: nodes restart while clients work. No call fails.
func TestRestarts(t *testing.T) {
	w := newWorld(t, 3)
	b := w.open(Options{}, 0, 1, 2)
	var wg sync.WaitGroup
	stop := make(chan struct{})
	var mu sync.Mutex
	cycles := 0
	for i := range 8 {
		u := w.user(b, byte(i+1))
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				r := u.do(u.acquire(fmt.Sprintf("own/%d", u.id)))
				if r.Status != api.StatusOK || r.Count != 1 {
					t.Errorf("acquire: %+v", r)
				}
				if r := u.do(u.release(r.Grant)); r.Status != api.StatusOK {
					t.Errorf("release: %+v", r)
				}
				u.mu.Lock()
				last := u.seq
				u.mu.Unlock()
				if last > 900 {
					u.do(api.Command{Op: api.OpRenew, Session: u.id, Seq: 1})
					return // the window of numbers ends soon, since Mark stays 1
				}
				mu.Lock()
				cycles++
				mu.Unlock()
			}
		})
	}
	for i := range 6 {
		mu.Lock()
		goal := cycles + 20
		mu.Unlock()
		n := w.nodes[i%3]
		n.stop()
		w.setLeader((i + 1) % 3)
		n.start()
		until(t, "more commands are answered", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return cycles >= goal || cycles > 3000
		})
	}
	close(stop)
	wg.Wait()
}

// TestFollowsTheLeader: the client connects to the leader, whichever node it finds first, and
// again when the leader changes.
func TestFollowsTheLeader(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.setLeader(2)
	b := w.open(Options{}, 0) // the other nodes are discovered
	u := w.user(b, 1)
	u.attach()
	w.keepBusy(b)
	until(t, "connected to n2", func() bool { return b.connectedTo() == "n2" })
	w.setLeader(1)
	until(t, "connected to n1", func() bool { return b.connectedTo() == "n1" })
	// If the leader cannot be reached, commands go to another node.
	w.nodes[0].proxy.SetDown(true)
	w.setLeader(0)
	for i := range 3 {
		if r := u.do(u.acquire(fmt.Sprint(i))); r.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", r)
		}
	}
	w.nodes[0].proxy.SetDown(false)
	until(t, "connected to n0", func() bool { return b.connectedTo() == "n0" })
	// Without a leader, any node is used.
	w.setLeader(-1)
	w.nodes[0].proxy.SetDown(true)
	if r := u.do(u.acquire("y")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

// The client stays with a follower.
func TestSpread(t *testing.T) {
	w := newWorld(t, 2)
	w.setLeader(1)
	b := w.open(Options{Spread: true}, 0)
	u := w.user(b, 1)
	for i := range 10 {
		u.do(u.acquire(fmt.Sprint(i)))
	}
	if b.connectedTo() == "n0" && w.nodes[1].commands() == 0 {
		return
	}
	b.book.mu.Lock()
	_, failed := b.book.avoided[w.nodes[0].proxy.Address()]
	b.book.mu.Unlock()
	if failed { // on a busy host, the node can stall until the client leaves it
		TestSpread(t)
		return
	}
	t.Errorf("connected to %s; the leader has %d commands", b.connectedTo(), w.nodes[1].commands())
}

// Servers that accept connections but never respond are not used.
func TestSilentServers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	b, err := Open([]string{blackHole(t), blackHole(t), w.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	u := w.user(b, 1)
	u.attach()
	// The leader keeps its connection, but does not respond: first the process, then the
	// network. So each response is from the other node.
	w.nodes[0].setFault(ignoring, nil)
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	w.nodes[0].setFault(healthy, nil)
	w.setLeader(1)
	w.nodes[1].proxy.SetFrozen(true)
	if r := u.do(u.acquire("y")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

// A node does not respond to a command. When a second caller sends the same command, it goes to
// another node, and both callers get the response.
func TestRetriedCommand(t *testing.T) {
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	u := w.user(b, 1)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	w.nodes[0].setFault(ignoring, nil)
	before := w.nodes[0].commands()
	c := u.acquire("x")
	var wg sync.WaitGroup
	var first api.Result
	wg.Go(func() { first = u.do(c) })
	until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
	if second := u.do(c); second.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", second)
	}
	wg.Wait()
	if first.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", first)
	}
	// Another command with the same number is not sent.
	w.nodes[1].setFault(ignoring, nil)
	c, before = u.acquire("y"), w.nodes[1].commands()
	ctx, cancel := context.WithCancel(context.Background())
	wg.Go(func() { _, _ = b.Do(ctx, c) })
	until(t, "the command is sent", func() bool { return w.nodes[1].commands() > before })
	c.Owner = "other"
	if _, err := b.Do(ctx, c); !is(err, lockapi.ErrInvalid) {
		t.Errorf("got %v; want ErrInvalid", err)
	}
	cancel()
	wg.Wait()
}

// TestContextEnds: the error when the context ends says whether the command may have taken
// effect.
func TestContextEnds(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	n := w.nodes[0]

	// The command was sent, and may have taken effect.
	n.setFault(notResponding, nil)
	before := n.commands()
	c := u.acquire("x")
	ctx, cancel := context.WithCancel(context.Background())
	failed := make(chan error, 3)
	ask := func() { _, err := b.Do(ctx, c); failed <- err }
	go ask()
	until(t, "the command is sent", func() bool { return n.commands() > before })
	go ask()
	go ask()
	until(t, "all callers wait", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		a := b.pending.Get(c.Key())
		return a != nil && a.Callers() == 3
	})
	cancel()
	for range 3 {
		if err := <-failed; !is(err, lockapi.ErrUnknown, context.Canceled) || errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("got %v; want ErrUnknown and context.Canceled, and not ErrUnavailable", err)
		}
	}
	n.setFault(healthy, nil)
	if r := u.do(c); r.Status != api.StatusOK {
		t.Errorf("repeated: %+v", r)
	}

	// The node refuses the command each time. The error is ErrUnavailable, or ErrUnknown if
	// one refusal has not arrived yet.
	n.setFault(healthy, lockapi.ErrUnavailable)
	before = n.commands()
	ctx, cancel = context.WithCancel(context.Background())
	c = u.acquire("y")
	go ask()
	until(t, "the command is refused", func() bool { return n.commands() > before+4 })
	cancel()
	if err := <-failed; !is(err, context.Canceled) ||
		errors.Is(err, lockapi.ErrUnknown) == errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("got %v; want context.Canceled, and either ErrUnknown or ErrUnavailable", err)
	}
	if _, err := b.Do(ctx, c); !is(err, lockapi.ErrUnavailable, context.Canceled) {
		t.Errorf("got %v; want ErrUnavailable and context.Canceled", err)
	}
}

// TestNeverSent: if no node can be reached, the error is ErrUnavailable.
func TestNeverSent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := l.Addr().String()
	l.Close()
	b, err := Open([]string{address}, Options{})
	require.NoError(t, err)
	defer b.Close()
	ctx, cancel := context.WithCancel(context.Background())
	failed := make(chan error)
	go func() {
		_, err := b.Do(ctx, api.Command{Op: api.OpOpen, TTL: api.Hour})
		failed <- err
		_, err = b.Inspect(ctx, backend.Query{})
		failed <- err
	}()
	until(t, "the caller waits", func() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.pending.Len() > 0 })
	cancel()
	for range 2 {
		if err := <-failed; !is(err, lockapi.ErrUnavailable, context.Canceled) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrUnavailable and context.Canceled, and not ErrUnknown", err)
		}
	}
}

// TestNodeUnavailable: if a node cannot execute commands, the client connects to another.
func TestNodeUnavailable(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{lockapi.ErrUnavailable, lockapi.ErrUnknown, lockapi.ErrClosed} {
		w := newWorld(t, 2)
		b := w.open(Options{}, 0, 1)
		u := w.user(b, 1)
		until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
		w.nodes[0].setFault(healthy, failure)
		if r := u.do(u.acquire("x")); r.Status != api.StatusOK { // by n1
			t.Errorf("%v: got %+v; want StatusOK", failure, r)
		}
	}
}

// TestDraining: before a node stops, its clients connect to another node.
func TestDraining(t *testing.T) {
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	u := w.user(b, 1)
	u.attach()
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	assert.NoError(t, w.nodes[0].server.Shutdown(context.Background()))
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK || b.connectedTo() != "n1" {
		t.Errorf("%+v, connected to %s", r, b.connectedTo())
	}
	// The last node stops, too, though its clients find no other.
	assert.NoError(t, w.nodes[1].server.Shutdown(context.Background()))
	w.nodes[0].start()
	if r := u.do(u.acquire("y")); r.Status != api.StatusOK || b.connectedTo() != "n0" {
		t.Errorf("%+v, connected to %s", r, b.connectedTo())
	}
}

// The state machine rejects commands for a session whose secret the client does not have.
func TestSessionOfAnotherClient(t *testing.T) {
	w := newWorld(t, 1)
	mine, others := w.open(Options{}, 0), w.open(Options{}, 0)
	u := w.user(mine, 1)
	held := u.do(u.acquire("x"))
	for id, status := range map[api.SessionID]api.Status{u.id: api.StatusBadSecret, 4711: api.StatusSessionGone} {
		r, err := others.Do(context.Background(), api.Command{
			Op: api.OpRelease, Session: id, Seq: 2, Mark: 1, Grant: held.Grant,
		})
		if err != nil || r.Status != status {
			t.Errorf("session %v: %+v, %v", id, r, err)
		}
	}
	for secret, kind := range map[api.Secret]error{{1}: backend.ErrBadSecret, u.secret: nil} {
		_, err := others.Attach(context.Background(), backend.Attachment{Session: u.id, Secret: secret})
		assert.ErrorIs(t, err, kind, "attach")
	}
	if r := u.do(u.release(held.Grant)); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

// TestInvalidCommands: commands for which a node would end the stream are not sent.
func TestInvalidCommands(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	ctx := context.Background()
	for _, op := range []api.Op{0, api.OpRead, api.OpTakeover, api.OpLevel, 99} {
		if _, err := b.Do(ctx, api.Command{Op: op}); !is(err, lockapi.ErrUnsupported) {
			t.Errorf("op %d: %v", op, err)
		}
	}
	long := string(make([]byte, 70_000))
	for _, c := range []api.Command{{Op: api.OpAcquire, Owner: long}, {Op: api.OpOpen, Label: long},
		{Op: api.OpAcquire, Specs: []api.LockSpec{{Name: long}}}} {
		c.Session, c.Seq, c.TTL = 1, 1, api.Hour
		if r, err := b.Do(ctx, c); err != nil || r.Status != api.StatusInvalid || w.nodes[0].commands() > 0 {
			t.Errorf("got %+v, %v; want StatusInvalid, and nothing sent", r, err)
		}
	}
	// Commands that the state machine refuses do not end the stream either.
	u := w.user(b, 1)
	if r := u.do(u.acquire("\xff")); r.Status != api.StatusInvalid || r.Limit != api.LimitName {
		t.Errorf("got %+v; want StatusInvalid for the name", r)
	}
	for _, q := range []backend.Query{{Name: "\xff"}, {Prefix: long}, {Limit: -1}, {Limit: 5000}} {
		_, err := b.Inspect(ctx, q)
		if !is(err, lockapi.ErrInvalid) || strings.Contains(err.Error(), "a page has") != (q.Limit != 0) {
			t.Errorf("limit %d: %v", q.Limit, err)
		}
	}
}

// Many commands are in flight while connections break. Each takes effect once.
func TestManyCallers(t *testing.T) {
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	const users, each = 20, 100
	var wg sync.WaitGroup
	for i := range users {
		u := w.user(b, byte(i+1))
		for range each {
			c := u.acquire(fmt.Sprintf("%d/%d", u.id, u.seq))
			wg.Go(func() {
				if r := u.do(c); r.Status != api.StatusOK || r.Count != 1 {
					t.Errorf("got %+v; want one grant", r)
				}
			})
		}
	}
	for i := range 10 {
		before := w.nodes[0].commands() + w.nodes[1].commands()
		w.nodes[i%2].proxy.Reset()
		until(t, "some commands arrive", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return w.nodes[0].commands()+w.nodes[1].commands() > before || b.pending.Len() == 0
		})
	}
	wg.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending.Len() != 0 {
		t.Errorf("%d left", b.pending.Len())
	}
	for _, s := range b.sessions {
		if s.calls != nil {
			t.Error("a session has calls left")
		}
	}
}

// TestClose: waiting calls return an error, and later calls fail.
func TestClose(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	events := u.attach()
	w.nodes[0].setFault(ignoring, nil)
	before := w.nodes[0].commands()
	failed := make(chan error)
	go func() {
		_, err := b.Do(context.Background(), u.acquire("x"))
		failed <- err
	}()
	until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
	assert.NoError(t, b.Close())
	if err := <-failed; !is(err, lockapi.ErrClosed, lockapi.ErrUnknown) {
		t.Errorf("got %v; want ErrClosed and ErrUnknown", err)
	}
	if o, open := <-events; open {
		t.Errorf("got %+v; want a closed channel", o)
	}
	ctx := context.Background()
	_, doing := b.Do(ctx, u.acquire("x"))
	_, attaching := b.Attach(ctx, backend.Attachment{Session: u.id})
	_, inspecting := b.Inspect(ctx, backend.Query{})
	for _, err := range []error{doing, attaching, inspecting} {
		if !is(err, lockapi.ErrClosed) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrClosed, and not ErrUnknown", err)
		}
	}
	assert.NoError(t, b.Close())
}

// TestOtherCluster: a node of another cluster is never used.
func TestOtherCluster(t *testing.T) {
	w := newWorld(t, 1)
	other := w.otherCluster(t)
	b, err := Open([]string{w.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	u := w.user(b, 1)
	b.book.mu.Lock()
	b.book.given = append(b.book.given, other.nodes[0].proxy.Address())
	b.book.mu.Unlock()
	for i := range 5 {
		w.nodes[0].proxy.Reset()
		if r := u.do(u.acquire(fmt.Sprint(i))); r.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", r)
		}
	}
	if n := other.nodes[0].commands(); n != 0 {
		t.Errorf("the other cluster got %d commands; want none", n)
	}
}

func TestInspectAndStatus(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	u := w.user(b, 1)
	held := u.do(u.acquire("x"))
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	before := w.nodes[0].commands() + w.nodes[1].commands()
	for _, n := range w.nodes {
		n.setFault(healthy, errors.New("no quorum, try again"))
	}
	var healed sync.WaitGroup
	healed.Go(func() {
		until(t, "queries are refused", func() bool { return w.nodes[0].commands()+w.nodes[1].commands() > before+3 })
		for _, n := range w.nodes {
			n.setFault(healthy, nil)
		}
	})
	ctx := context.Background()
	v, err := b.Inspect(ctx, backend.Query{Name: "x"})
	if err != nil || len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 || v.Locks[0].Holders[0].Token != held.Token ||
		v.Index == 0 {
		t.Errorf("got %+v, %v; want the lock with its holder, and an index", v, err)
	}
	healed.Wait()
	s, err := b.Status(ctx)
	if err != nil || s.ClusterID != "c1" || s.Leader != "n0" || len(s.Nodes) != 2 {
		t.Errorf("got %+v, %v; want cluster c1 with two nodes, led by n0", s, err)
	}
	// If the node hangs, the client fails over to another.
	w.nodes[0].setFault(ignoring, nil)
	if v, err := b.Inspect(ctx, backend.Query{Prefix: "x"}); err != nil || len(v.Locks) != 1 {
		t.Errorf("got %+v, %v; want one lock", v, err)
	}
}
