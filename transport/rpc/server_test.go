package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// newServer returns a server for b. Its service is closed when the test ends.
func newServer(t *testing.T, b backend.Backend, o service.Options) *Server {
	t.Helper()
	o.Node = servingtest.FuncsOf(b)
	svc, err := service.New(b, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = svc.Close(context.Background()) })
	return New(&host.Host{Service: svc, Logger: o.Logger}, Options{})
}

// serve starts a server for b on an in-memory listener and connects to it.
func serve(t *testing.T, b backend.Backend, o service.Options) (*Server, *grpc.ClientConn) {
	t.Helper()
	return serveOn(t, b, o, func(l net.Listener) net.Listener { return l })
}

// serveOn is like serve, but wraps the in-memory listener.
func serveOn(
	t *testing.T, b backend.Backend, o service.Options, listener func(net.Listener) net.Listener,
) (*Server, *grpc.ClientConn) {
	t.Helper()
	l := bufconn.Listen(1 << 20)
	s := newServer(t, b, o)
	served := make(chan error, 1)
	go func() { served <- s.Serve(listener(l)) }()
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	require.NoError(t, err)
	t.Cleanup(func() {
		conn.Close()
		s.Close()
		assert.NoError(t, <-served)
	})
	return s, conn
}

// client is one stream, used step by step.
type client struct {
	t      *testing.T
	stream grpc.BidiStreamingClient[lockdv1.ClientFrame, lockdv1.ServerFrame]
	cancel context.CancelFunc
	hello  *lockdv1.Hello
	queue  []wire.Outcome
}

func dial(t *testing.T, conn *grpc.ClientConn) *client {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	stream, err := lockdv1.NewLockdClient(conn).Stream(withFormat(ctx))
	require.NoError(t, err)
	c := &client{t: t, stream: stream, cancel: cancel}
	c.receive()
	if c.hello == nil {
		t.Fatal("the first frame has no hello")
	}
	return c
}

func (c *client) send(commands ...api.Command) {
	c.t.Helper()
	p := wire.NewPacker()
	for i := range commands {
		p.Command(api.AppendCommand(nil, &commands[i]))
	}
	frames := p.Take(nil)
	for i := range frames {
		require.NoError(c.t, c.stream.SendMsg(frames[i]))
	}
}

func (c *client) receive() {
	c.t.Helper()
	f, err := c.stream.Recv()
	if err == nil {
		c.queue, err = wire.AppendOutcomes(c.queue, f)
	}
	require.NoError(c.t, err)
	if f.GetHello() != nil {
		c.hello = f.GetHello()
	}
}

// next returns the next outcome of any kind.
func (c *client) next() wire.Outcome {
	c.t.Helper()
	for len(c.queue) == 0 {
		c.receive()
	}
	o := c.queue[0]
	c.queue = c.queue[1:]
	return o
}

// do sends one command and returns its response. The test fails if another outcome comes first.
func (c *client) do(command api.Command) wire.Outcome {
	c.t.Helper()
	c.send(command)
	o := c.next()
	if o.Kind != api.OutcomeResponse || o.Key != command.Key() {
		c.t.Fatalf("got %+v; want the response to %v", o, command.Key())
	}
	return o
}

func secretOf(n byte) api.Secret { return api.Secret{n, 1, 2, 3} }

func (c *client) open(n byte) api.SessionID {
	c.t.Helper()
	o := c.do(api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Hi: 77, Lo: uint64(n)}, Secret: secretOf(n), TTL: api.Hour, Label: "test",
	})
	if o.Result.Status != api.StatusOK || o.Result.Session == 0 {
		c.t.Fatalf("open: got %+v; want StatusOK and a session", o)
	}
	return o.Result.Session
}

func acquire(id api.SessionID, seq api.Seq, name string) api.Command {
	return api.Command{Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1, Wait: api.Forever,
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}}
}

func attach(id api.SessionID, nonce uint64, secret api.Secret) api.Command {
	return api.Command{Op: api.OpAttach, Session: id, Nonce: api.Nonce{Hi: 5, Lo: nonce}, Secret: secret}
}

// withBothBackends runs a test against backends with and without Submit.
func withBothBackends(t *testing.T, f func(*testing.T, *machine, backend.Backend)) {
	t.Run("do", func(t *testing.T) { m := newMachine(); f(t, m, m) })
	t.Run("submit", func(t *testing.T) { m := newMachine(); f(t, m, asyncMachine{m}) })
}

func TestLockCycle(t *testing.T) {
	withBothBackends(t, func(t *testing.T, _ *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		one, two := dial(t, conn), dial(t, conn)
		s1, s2 := one.open(1), two.open(2)
		if o := two.do(attach(s2, 1, secretOf(2))); o.Result.Status != api.StatusOK || o.Refusal != 0 {
			t.Fatalf("attach: got %+v; want StatusOK", o)
		}
		held := one.do(acquire(s1, 1, "x")).Result
		if held.Status != api.StatusOK || held.Token == 0 || held.Index == 0 || held.Order != 1 || held.Count != 1 ||
			held.At == 0 {
			t.Fatalf("acquire: got %+v; want a first hold, with a token, an index and a time", held)
		}
		second := acquire(s2, 1, "x")
		second.MaxHold = api.Hour
		if o := two.do(second); o.Result.Status != api.StatusQueued || o.Result.QueuePosition() != 1 {
			t.Fatalf("second acquire: got %+v; want StatusQueued at position 1", o)
		}
		released := one.do(api.Command{Op: api.OpRelease, Session: s1, Seq: 2, Mark: 1, Grant: held.Grant})
		if released.Result.Status != api.StatusOK {
			t.Fatalf("release: got %+v; want StatusOK", released)
		}
		granted := two.next()
		if granted.Kind != api.OutcomeGranted || granted.Event != 1 || granted.Key.Seq != 1 ||
			granted.Result.Token <= held.Token ||
			granted.Result.Index != released.Result.Index || granted.Result.Order != 2 {
			t.Fatalf("handoff: got %+v; want the first event, in entry %d, with a token above %d",
				granted, released.Result.Index, held.Token)
		}
		if o := two.do(api.Command{
			Op: api.OpExtend, Session: s2, Seq: 2, Mark: 1, Grant: granted.Result.Grant, MaxHold: 2 * api.Hour,
		}); o.Result.Until <= granted.Result.Until {
			t.Fatalf("extend: got %+v; want an end after %v", o, granted.Result.Until)
		}
		two.send(api.Command{Op: api.OpRenew, Session: s2, Seq: 1})
		answers, repeated := 0, 0
		for answers == 0 || repeated == 0 {
			switch o := two.next(); {
			case o.Kind == api.OutcomeResponse && o.Key.Class == api.ClassRenewal && o.Key.Seq == 1:
				answers++
			case o.Kind == api.OutcomeGranted && o.Event == 1:
				repeated++
			default:
				t.Fatalf("after a renewal: got %+v; want its response, or the grant again", o)
			}
		}
		two.send(api.Command{Op: api.OpClose, Session: s2, Seq: 3, Mark: 1, Seen: 1})
		kinds := []api.OutcomeKind{two.next().Kind, two.next().Kind}
		slices.Sort(kinds)
		if !slices.Equal(kinds, []api.OutcomeKind{api.OutcomeResponse, api.OutcomeEnded}) {
			t.Errorf("close: got %v; want a response and the end of the session", kinds)
		}
		if o := two.do(acquire(s2, 4, "x")); o.Refusal != lockdv1.Refusal_REFUSAL_NOT_ATTACHED {
			t.Errorf("a command after the session's end: got %+v; want NOT_ATTACHED", o)
		}
	})
}

// Commands with a session's ID but not its secret are rejected before they reach the state machine.
func TestCommandsWithoutSecret(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		one, two := dial(t, conn), dial(t, conn)
		id := one.open(1)
		held := one.do(acquire(id, 1, "x")).Result
		for _, c := range []api.Command{
			acquire(id, 2, "y"),
			{Op: api.OpRelease, Session: id, Seq: 2, Grant: held.Grant},
			{Op: api.OpExtend, Session: id, Seq: 2, Grant: held.Grant, MaxHold: 1},
			{Op: api.OpAbandon, Session: id, Seq: 2, Target: 1},
			{Op: api.OpRenew, Session: id, Seq: 1},
			{Op: api.OpClose, Session: id, Seq: 2},
		} {
			if o := two.do(c); o.Refusal != lockdv1.Refusal_REFUSAL_NOT_ATTACHED || o.Result != (api.Result{}) {
				t.Errorf("op %d: got %+v; want NOT_ATTACHED and no result", c.Op, o)
			}
			if n := m.reached(c.Op); c.Op != api.OpAcquire && n != 0 || n > 1 {
				t.Errorf("op %d reached the machine", c.Op)
			}
		}
		if o := two.do(attach(id, 1, secretOf(9))); o.Result.Status != api.StatusBadSecret {
			t.Errorf("a wrong secret: got %+v; want StatusBadSecret", o)
		}
		if o := two.do(acquire(id, 2, "y")); o.Refusal != lockdv1.Refusal_REFUSAL_NOT_ATTACHED {
			t.Errorf("after a wrong secret: got %+v; want NOT_ATTACHED", o)
		}
		if o := two.do(attach(id+5, 2, secretOf(1))); o.Result.Status != api.StatusSessionGone {
			t.Errorf("a session that does not exist: got %+v; want StatusSessionGone", o)
		}
		// Commands that are reserved for nodes, and one of a later version.
		for _, op := range []api.Op{api.OpRead, api.OpTakeover, api.OpLevel, api.OpWrite, 200} {
			if o := two.do(api.Command{Op: op, Session: id}); o.Result.Status != api.StatusLevel ||
				m.reached(op) != 0 {
				t.Errorf("op %d: got %+v; want StatusLevel, without reaching the state machine", op, o)
			}
		}
		// With the right secret the session can be used.
		if o := two.do(attach(id, 3, secretOf(1))); o.Result.Status != api.StatusOK {
			t.Fatalf("attach: got %+v; want StatusOK", o)
		}
		if o := two.do(acquire(id, 2, "y")); o.Result.Status != api.StatusOK {
			t.Errorf("after an attach: got %+v; want StatusOK", o)
		}
		// The same holds after the open is resent with the same secret.
		three := dial(t, conn)
		if again := three.open(1); again != id {
			t.Errorf("opened session %v, not %v", again, id)
		}
		if o := three.do(api.Command{
			Op: api.OpRelease, Session: id, Seq: 3, Mark: 1, Grant: held.Grant,
		}); o.Result.Status != api.StatusOK {
			t.Errorf("after an open that was sent again: got %+v; want StatusOK", o)
		}
	})
}

// After several attaches on one stream, only the last subscription is left, so that each event
// arrives once. The others end soon after the last attach is answered; an event of that moment can
// arrive twice.
func TestReattach(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		c, other := dial(t, conn), dial(t, conn)
		id, holder := c.open(1), other.open(2)
		held := other.do(acquire(holder, 1, "x")).Result
		for n := range uint64(3) {
			if o := c.do(attach(id, n, secretOf(1))); o.Result.Status != api.StatusOK {
				t.Fatalf("attach: got %+v; want StatusOK", o)
			}
		}
		for m.subscriptions(id) != 1 {
			runtime.Gosched()
		}
		if o := c.do(acquire(id, 1, "x")); o.Result.Status != api.StatusQueued {
			t.Fatalf("got %+v; want StatusQueued", o)
		}
		other.do(api.Command{Op: api.OpRelease, Session: holder, Seq: 2, Mark: 1, Grant: held.Grant})
		if o := c.next(); o.Kind != api.OutcomeGranted {
			t.Errorf("got %+v; want a grant", o)
		}
		if o := c.do(acquire(id, 2, "z")); o.Result.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", o)
		}
	})
}

// delayedAttach is a machine that delays the response to the first attach until proceed is closed.
type delayedAttach struct {
	*machine
	proceed chan struct{}
}

func (s delayedAttach) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	events, err := s.machine.Attach(ctx, a)
	if a.Renewal == 1 {
		<-s.proceed
	}
	return events, err
}

// Two attaches of a session on one stream are answered in reverse order, as can happen when a
// client retries an attach that timed out. The session still receives its events.
func TestAttachResponsesOutOfOrder(t *testing.T) {
	m := newMachine()
	b := delayedAttach{m, make(chan struct{})}
	_, conn := serve(t, b, service.Options{})
	c, other := dial(t, conn), dial(t, conn)
	id, holder := c.open(1), other.open(2)
	held := other.do(acquire(holder, 1, "x")).Result
	first, second := attach(id, 1, secretOf(1)), attach(id, 2, secretOf(1))
	first.Seq, second.Seq = 1, 2
	c.send(first)
	for m.reached(api.OpAttach) == 0 {
		runtime.Gosched()
	}
	c.do(second)
	close(b.proceed)
	if o := c.next(); o.Key != first.Key() || o.Result.Status != api.StatusOK {
		t.Fatalf("got %+v; want success for the first attach", o)
	}
	if o := c.do(acquire(id, 1, "x")); o.Result.Status != api.StatusQueued {
		t.Fatalf("got %+v; want StatusQueued", o)
	}
	other.do(api.Command{Op: api.OpRelease, Session: holder, Seq: 2, Mark: 1, Grant: held.Grant})
	if o := c.next(); o.Kind != api.OutcomeGranted {
		t.Errorf("got %+v; want a grant", o)
	}
}

func TestRefusals(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		c := dial(t, conn)
		id := c.open(1)
		seq := api.Seq(0)
		for _, tc := range []struct {
			err     error
			refusal lockdv1.Refusal
			result  api.Result
		}{
			{fmt.Errorf("x: %w: %w", lockapi.ErrUnknown, context.Canceled), lockdv1.Refusal_REFUSAL_UNKNOWN, api.Result{}},
			{lockapi.ErrUnavailable, lockdv1.Refusal_REFUSAL_UNAVAILABLE, api.Result{}},
			{lockapi.ErrClosed, lockdv1.Refusal_REFUSAL_UNAVAILABLE, api.Result{}},
			{lockapi.ErrSessionGone, 0, api.Result{Status: api.StatusSessionGone}},
			{backend.ErrBadSecret, 0, api.Result{Status: api.StatusBadSecret}},
			{lockapi.ErrInvalid, 0, api.Result{Status: api.StatusInvalid}},
			{lockapi.ErrUnsupported, 0, api.Result{Status: api.StatusLevel}},
			{&backend.LimitError{Limit: api.LimitGrants, Value: 9}, 0,
				api.OverLimit(api.LimitGrants, 9)},
		} {
			seq++
			m.mu.Lock()
			m.fault = func(*api.Command) error { return tc.err }
			m.mu.Unlock()
			for _, command := range []api.Command{acquire(id, seq, "x"), attach(id, uint64(seq), secretOf(1))} {
				if o := c.do(command); o.Refusal != tc.refusal || o.Result != tc.result {
					t.Errorf("%v: got %+v; want %v and %+v", tc.err, o, tc.refusal, tc.result)
				}
			}
		}
	})
}

// The server stops reading from a client that does not wait for responses. In the end all commands
// are answered.
func TestBackpressure(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		c := dial(t, conn)
		id := c.open(1)
		m.hold()
		const commands = InFlightMax + 3000
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			p := wire.NewPacker()
			for i := range commands {
				p.Command(api.AppendCommand(nil, &api.Command{Op: api.OpRenew, Session: id, Seq: api.Seq(i + 1)}))
			}
			frames := p.Take(nil)
			for i := range frames {
				assert.NoError(t, c.stream.SendMsg(frames[i]))
			}
		}()
		for m.reached(api.OpRenew) < InFlightMax {
			runtime.Gosched() // until the node stops reading
		}
		if n := m.reached(api.OpRenew); n > InFlightMax {
			t.Errorf("got %d commands in flight; want at most %d", n, InFlightMax)
		}
		m.release()
		answered := map[api.Seq]bool{}
		for len(answered) < commands {
			if o := c.next(); o.Kind == api.OutcomeResponse {
				answered[o.Key.Seq] = true
			}
		}
		<-sent
	})
}

// idleStream is a stream that neither sends nor receives.
type idleStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s idleStream) Context() context.Context { return s.ctx }

// The server reads no commands from a client that does not read its outcomes.
func TestBacklogIsBounded(t *testing.T) {
	s := newServer(t, newMachine(), service.Options{})
	defer s.Close()
	st := newStream(s, idleStream{ctx: t.Context()})
	command := acquire(1, 1, "x")
	st.mu.Lock()
	for st.out.Size() <= backlogSizeMax {
		st.out.Response(command.Key(), &api.Result{Status: api.StatusOK}, nil)
	}
	st.mu.Unlock()
	admitted := make(chan error, 1)
	go func() {
		_, err := st.waitForCapacity()
		admitted <- err
	}()
	for waiting := false; !waiting; runtime.Gosched() {
		st.mu.Lock()
		waiting = st.capacity != nil
		if len(admitted) > 0 {
			t.Error("the stream was read")
			waiting = true
		}
		st.mu.Unlock()
	}
	st.mu.Lock()
	st.out.Take(nil) // as if they were sent
	st.signalCapacity()
	st.mu.Unlock()
	assert.NoError(t, <-admitted)
}

// rawCodec sends bytes without encoding them.
type rawCodec struct{ encoding.CodecV2 }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// A malformed frame ends its stream with an error. Other streams continue.
func TestMalformedStreams(t *testing.T) {
	m := newMachine()
	_, conn := serve(t, asyncMachine{m}, service.Options{Logger: slog.New(slog.DiscardHandler)})
	good := dial(t, conn)
	for _, data := range [][]byte{{0xff}, {1<<3 | 2, 2, 1, byte(api.OpClose)}, make([]byte, wire.FrameSizeMax+1)} {
		bad, err := lockdv1.NewLockdClient(conn).Stream(withFormat(t.Context()), grpc.ForceCodecV2(rawCodec{wire.Codec()}))
		require.NoError(t, err)
		require.NoError(t, bad.SendMsg(data))
		var f lockdv1.ServerFrame
		for err == nil { // the first frame is a hello
			err = bad.RecvMsg(&f)
		}
		if code := status.Code(err); code != codes.Internal && code != codes.InvalidArgument &&
			code != codes.ResourceExhausted {
			t.Errorf("%d malformed bytes: got %v; want Internal, InvalidArgument or ResourceExhausted", len(data), err)
		}
	}
	good.open(1)
}

// In a bubble no time passes between two reads, so they report the same durations.
func TestInspectAndStatus(t *testing.T) { synctest.Test(t, testInspectAndStatus) }

func testInspectAndStatus(t *testing.T) {
	m := newMachine()
	now := admin.Status{ClusterID: "c1", Node: "n1", Leader: "n2", Term: 3, AppliedIndex: 9, Level: 1,
		Nodes: []admin.NodeStatus{
			{ID: "n1", Address: "a:1", Voter: true, Alive: true}, {ID: "n2", Address: "b:2", Voter: true}, {ID: "n3"},
		}}
	_, conn := serve(t, m, service.Options{Status: func(context.Context) (admin.Status, error) { return now, nil }})
	c := dial(t, conn)
	if h := c.hello; h.GetNode() != "n1" || h.GetLeader() != "n2" || h.GetLeaderAddress() != "b:2" ||
		h.GetClusterId() != "c1" || len(h.GetAddresses()) != 2 {
		t.Errorf("got the hello %v; want n1 of c1, led by n2 at b:2, with two addresses", h)
	}
	s1 := c.open(1)
	for i, name := range []string{"a/1", "a/2", "b"} {
		c.do(acquire(s1, api.Seq(i+1), name))
		time.Sleep(time.Second) // so that the durations are not zero
	}
	ctx := context.Background()
	stub := lockdv1.NewLockdClient(conn)
	for _, q := range []backend.Query{{Name: "a/1"}, {Prefix: "a/", Limit: 1},
		{Prefix: "a/", After: "a/1", Limit: 5, Stale: true}, {Name: "idle"}} {
		want, _ := m.Inspect(ctx, q)
		reply, err := stub.Inspect(ctx, wire.QueryRequest(q))
		require.NoError(t, err)
		got := wire.ViewOf(reply)
		got.At, want.At = 0, 0
		want.Index++ // each read is an entry
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%+v: got %+v, want %+v", q, got, want)
		}
	}
	reply, err := stub.Status(ctx, &lockdv1.StatusRequest{})
	if got := wire.StatusOf(reply); err != nil || fmt.Sprint(got) != fmt.Sprint(now) {
		t.Errorf("got the status %+v, %v; want %+v", got, err, now)
	}
	for failure, kind := range map[error]error{
		lockapi.ErrInvalid: lockapi.ErrInvalid, lockapi.ErrUnsupported: lockapi.ErrUnsupported,
		lockapi.ErrUnavailable: lockapi.ErrUnavailable,
		lockapi.ErrUnknown:     lockapi.ErrUnavailable, context.DeadlineExceeded: lockapi.ErrUnavailable,
		context.Canceled: lockapi.ErrUnavailable,
	} {
		m.mu.Lock()
		m.fault = func(*api.Command) error { return fmt.Errorf("node n1: %w", failure) }
		m.mu.Unlock()
		_, err := stub.Inspect(ctx, wire.QueryRequest(backend.Query{}))
		if err := wire.ErrorOf(err); !errors.Is(err, kind) || !strings.Contains(err.Error(), "node n1") {
			t.Errorf("%v arrived as %v; want %v, with the node's name", failure, err, kind)
		}
	}
	if wire.ErrorOf(nil) != nil || wire.StatusError(nil) != nil {
		t.Error("nil was converted to an error")
	}
}

// A page of locks is truncated at a maximum size.
func TestLongPages(t *testing.T) {
	label := strings.Repeat("l", 128)
	big := api.LockView{Name: "big", Waiters: make([]api.WaiterView, 30000)}
	for i := range big.Waiters {
		big.Waiters[i] = api.WaiterView{Label: label, Owner: label}
	}
	m := wire.ViewResponse(backend.View{Locks: []api.LockView{big, {Name: "next"}}})
	if len(m.GetLocks()) != 1 || !m.GetMore() {
		t.Errorf("got %d locks, more: %v; want 1, and more", len(m.GetLocks()), m.GetMore())
	}
}

// Streams and the health service are notified of leader changes.
func TestLeaderInHelloAndHealth(t *testing.T) {
	var mu sync.Mutex
	now, failure := admin.Status{
		Node: "n1", ClusterID: "c", Nodes: []admin.NodeStatus{{ID: "n1", Address: "a:1"}},
	}, error(nil)
	s, conn := serve(t, newMachine(), service.Options{Status: func(context.Context) (admin.Status, error) {
		mu.Lock()
		defer mu.Unlock()
		return now, failure
	}})
	change := func(leader string, err error) {
		mu.Lock()
		defer mu.Unlock()
		now.Leader, failure = leader, err
	}
	c := dial(t, conn)
	healthy := grpc_health_v1.NewHealthClient(conn)
	serving := func() bool {
		r, err := healthy.Check(context.Background(), &grpc_health_v1.HealthCheckRequest{Service: "lockd.v1.Lockd"})
		require.NoError(t, err)
		return r.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING
	}
	if c.hello.GetLeader() != "" || serving() {
		t.Errorf("got the hello %v, serving %v; want no leader, and not serving", c.hello, serving())
	}
	change("n1", nil)
	c.receive()
	if c.hello.GetLeader() != "n1" || c.hello.GetLeaderAddress() != "a:1" || !serving() {
		t.Errorf("got the hello %v, serving %v; want the leader n1 at a:1, and serving", c.hello, serving())
	}
	change("n1", errors.New("not known"))
	c.receive()
	if c.hello.GetLeader() != "" || c.hello.GetNode() != "n1" || serving() {
		t.Errorf("got the hello %v, serving %v; want n1 without a leader, and not serving", c.hello, serving())
	}

	// Shutdown asks clients to leave, and waits for them.
	stopped := make(chan error)
	go func() { stopped <- s.Shutdown(context.Background()) }()
	for !c.hello.GetDraining() {
		c.receive()
	}
	assert.NoError(t, c.stream.CloseSend())
	assert.NoError(t, <-stopped)
}

// watchedMachine is a backend that reports changes of the leader.
type watchedMachine struct {
	*machine
	current atomic.Pointer[leadership]
}

type leadership struct {
	leader  string
	changed chan struct{}
}

func (w *watchedMachine) LeaderChanges() <-chan struct{} { return w.current.Load().changed }

func (w *watchedMachine) Status(context.Context) (admin.Status, error) {
	return admin.Status{Node: "n1", Leader: w.current.Load().leader}, nil
}

// If the backend reports a change of the leader, streams learn it immediately.
func TestLeaderChanges(t *testing.T) {
	w := &watchedMachine{machine: newMachine()}
	w.current.Store(&leadership{"n1", make(chan struct{})})
	_, conn := serve(t, w, service.Options{})
	c := dial(t, conn)
	for _, leader := range []string{"n2", "", "n3"} {
		close(w.current.Swap(&leadership{leader, make(chan struct{})}).changed)
		c.receive()
		if c.hello.GetLeader() != leader {
			t.Errorf("the leader is %q, not %q", c.hello.GetLeader(), leader)
		}
	}
}

// The remaining streams are closed when Shutdown's context ends.
func TestShutdownTimeout(t *testing.T) {
	s, conn := serve(t, newMachine(), service.Options{})
	c := dial(t, conn)
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- s.Shutdown(ctx) }()
	for !c.hello.GetDraining() {
		c.receive()
	}
	late, err := lockdv1.NewLockdClient(conn).Stream(withFormat(context.Background()))
	if err == nil {
		err = late.RecvMsg(&lockdv1.ServerFrame{})
	}
	if status.Code(err) != codes.Unavailable {
		t.Errorf("new stream during shutdown: got %v; want Unavailable", err)
	}
	cancel()
	assert.ErrorIs(t, <-stopped, context.Canceled)
	if err := c.stream.RecvMsg(&lockdv1.ServerFrame{}); err == nil {
		t.Error("the stream is still open")
	}
}

// Tools can discover the service by gRPC reflection.
func TestReflection(t *testing.T) {
	_, conn := serve(t, newMachine(), service.Options{})
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	r, err := grpc_reflection_v1.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
	require.NoError(t, err)
	if err := r.Send(&grpc_reflection_v1.ServerReflectionRequest{
		MessageRequest: &grpc_reflection_v1.ServerReflectionRequest_ListServices{},
	}); err != nil {
		t.Fatal(err)
	}
	reply, err := r.Recv()
	require.NoError(t, err)
	var names []string
	for _, s := range reply.GetListServicesResponse().GetService() {
		names = append(names, s.GetName())
	}
	for _, want := range []string{"lockd.v1.Lockd", "grpc.health.v1.Health"} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is not among %v", want, names)
		}
	}
}

// An open without a secret is rejected, because any client that saw the session ID could use the
// session.
func TestOpenNeedsASecret(t *testing.T) {
	_, conn := serve(t, newMachine(), service.Options{})
	c := dial(t, conn)
	o := c.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 9}, TTL: api.Hour})
	if o.Result.Status != api.StatusInvalid || o.Result.Limit != api.LimitSecret {
		t.Errorf("got %+v; want StatusInvalid for the secret", o)
	}
}

// An open or attach that fails gives no access, neither to the requested session nor to the
// reserved session 0, which the failed response contains.
func TestFailedOpenGivesNoAccess(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		owner, c := dial(t, conn), dial(t, conn)
		id := owner.open(1)
		for _, command := range []api.Command{
			attach(id, 3, secretOf(9)),
			{Op: api.OpOpen, Nonce: api.Nonce{Hi: 3, Lo: 4}, Secret: secretOf(9), TTL: 1},
		} {
			if o := c.do(command); o.Result.Status == api.StatusOK {
				t.Fatalf("got %+v; want a rejection", o)
			}
			for _, of := range []api.SessionID{id, api.ReservedSession} {
				if o := c.do(acquire(of, 1, "x")); o.Refusal != lockdv1.Refusal_REFUSAL_NOT_ATTACHED {
					t.Errorf("a command for session %v: got %+v; want NOT_ATTACHED", of, o)
				}
			}
		}
	})
}

// Serve returns an error if the listener fails.
func TestServeFails(t *testing.T) {
	s := newServer(t, newMachine(), service.Options{})
	defer s.Close()
	l := bufconn.Listen(1)
	l.Close()
	if err := s.Serve(l); err == nil {
		t.Error("served on a closed listener")
	}
}
