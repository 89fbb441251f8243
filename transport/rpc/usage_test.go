package rpc

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// TestCallsWithoutBody: a call whose request has not arrived yet delays no other call of the same
// identity, however many there are.
func TestCallsWithoutBody(t *testing.T) {
	s, conn := serve(t, newMachine(), service.Options{})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	const incomplete = 1100 // more than an identity's limit on concurrent calls
	var last grpc.ClientStream
	for range incomplete {
		var err error
		last, err = conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, "/lockd.v1.Lockd/Inspect")
		require.NoError(t, err)
	}
	for s.service.Usage.Total(usage.Requests) < incomplete {
		time.Sleep(time.Millisecond)
		if ctx.Err() != nil {
			t.Fatal("the calls have not begun")
		}
	}
	if _, err := lockdv1.NewLockdClient(conn).Inspect(ctx, &lockdv1.InspectRequest{}); err != nil {
		t.Errorf("a complete call: %v", err)
	}
	require.NoError(t, errors.Join(last.SendMsg(&lockdv1.InspectRequest{}), last.CloseSend()))
	assert.NoError(t, last.RecvMsg(new(lockdv1.InspectResponse)), "a call that was completed late")
}

// Only a few of an identity's streams start at a time. Streams that are waiting for their clients
// do not block new ones, however many there are.
func TestStreamsBeginInTurn(t *testing.T) {
	s, conn := serve(t, newMachine(), service.Options{})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	open := func() grpc.BidiStreamingClient[lockdv1.ClientFrame, lockdv1.ServerFrame] {
		t.Helper()
		stream, err := lockdv1.NewLockdClient(conn).Stream(withFormat(ctx))
		require.NoError(t, err)
		return stream
	}
	for range 200 {
		if _, err := open().Recv(); err != nil { // the first hello
			t.Fatal(err)
		}
	}
	gate, inside := &s.service.Usage.Of("bufconn").Opening, 0
	for ; inside < 200; inside++ {
		entered := make(chan struct{})
		go func() { gate.Enter(); close(entered) }()
		select {
		case <-entered:
			continue
		case <-time.After(50 * time.Millisecond):
		}
		break
	}
	began := make(chan error, 1)
	late := open()
	go func() { _, err := late.Recv(); began <- err }()
	if _, err := lockdv1.NewLockdClient(conn).Inspect(ctx, &lockdv1.InspectRequest{}); err != nil {
		t.Errorf("a call that is no stream: %v", err)
	}
	select {
	case err := <-began:
		t.Fatalf("a stream has begun while %d others did: %v", inside, err)
	case <-time.After(50 * time.Millisecond):
	}
	for range inside + 1 {
		gate.Leave()
	}
	assert.NoError(t, <-began, "the stream, when the others had begun")
}

// A countedListener tracks its connections' usage like a port's listener. Writes to them block
// while mu is locked.
type countedListener struct {
	net.Listener
	table *usage.Table
	mu    *sync.Mutex
}

type countedConn struct {
	net.Conn
	usage *usage.Conn
	mu    *sync.Mutex
}

func (c countedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Conn.Write(b)
}

func (c countedConn) Usage() *usage.Conn { return c.usage }

func (l countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countedConn{c, l.table.Open("one client", nil), l.mu}, nil
}

// A slowReader responds to all reads simultaneously, with 50 KiB each.
type slowReader struct {
	*machine
	reads   *atomic.Int64
	release chan struct{}
}

func (b slowReader) Inspect(context.Context, backend.Query) (backend.View, error) {
	b.reads.Add(1)
	<-b.release
	return backend.View{Locks: []api.LockView{{Name: strings.Repeat("n", 50<<10)}}}, nil
}

// Calls that start while no response is unread cannot exceed the quota when they all complete
// together.
func TestSimultaneousReplies(t *testing.T) {
	var unread sync.Mutex
	const limit, n = 4 << 20, 200
	b, table := slowReader{newMachine(), new(atomic.Int64), make(chan struct{})},
		usage.New().WithLimit(usage.UnreadBytes, limit)
	_, conn := serveOn(t, b, service.Options{Usage: table},
		func(l net.Listener) net.Listener { return countedListener{l, table, &unread} })
	for range n {
		call, err := conn.NewStream(t.Context(), &grpc.StreamDesc{}, "/lockd.v1.Lockd/Inspect")
		require.NoError(t, err)
		require.NoError(t, errors.Join(call.SendMsg(&lockdv1.InspectRequest{}), call.CloseSend()))
	}
	wait := func(what string, holds func() bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("no %s", what)
			}
		}
	}
	wait("calls in progress", func() bool { return b.reads.Load() == n })
	unread.Lock()
	defer unread.Unlock()
	close(b.release)
	wait("end of the calls", func() bool { return table.Total(usage.Requests) == 0 })
	if kept := table.Total(usage.UnreadBytes); kept == 0 || kept > limit/2 {
		t.Errorf("%d bytes of replies are kept", kept)
	}
}

// A dated backend returns a different time on each call.
type dated struct {
	*machine
	now api.Instant
}

func (d *dated) Expiry() api.Instant { d.now++; return d.now }

// A call that queues behind earlier ones keeps its arrival time, because its client might have
// given up and sent another.
func TestCallsAgeInTheGate(t *testing.T) {
	s, _ := serve(t, &dated{machine: newMachine()}, service.Options{})
	call, err := s.begin(t.Context(), "/etcdserverpb.KV/Put", false)
	require.NoError(t, err)
	defer call.End()
	if first, later := s.service.Expiry(call.Context()), s.service.Expiry(call.Context()); first != later {
		t.Errorf("the call expires at %d, and then at %d", first, later)
	}
}

// A client cannot make a node buffer thousands of large, incomplete requests.
func TestIncompleteRequestsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conn := serve(t, newMachine(), service.Options{})
		var err error
		var last grpc.ClientStream
		for range 100 {
			if last, err = conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true},
				"/lockd.v1.Lockd/Inspect"); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if err := last.RecvMsg(new(lockdv1.InspectResponse)); err == nil || time.Since(began) > time.Minute {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
