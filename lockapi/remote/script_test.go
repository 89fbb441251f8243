package remote

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// openInMemory returns a backend that reaches l at every address, so that it works in virtual time.
func openInMemory(t *testing.T, l *bufconn.Listener, o Options) *Backend {
	o.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }
	b, err := Open([]string{"a:1"}, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	require.NoError(t, b.Reach(t.Context()))
	return b
}

// standaloneNode returns a real server and its client, for virtual time.
func standaloneNode(t *testing.T) (*node, *Backend) {
	l := bufconn.Listen(1 << 16)
	return serveAlone(t, l), openInMemory(t, l, Options{})
}

func serveAlone(t *testing.T, l net.Listener) *node {
	n := &node{w: &world{}, Backend: mem.New()}
	t.Cleanup(func() { _ = n.Close() })
	var err error
	n.service, err = service.New(n, service.Options{Node: servingtest.FuncsOf(n)})
	require.NoError(t, err)
	n.server = rpc.New(&host.Host{Service: n.service}, rpc.Options{})
	n.serving.Go(func() { assert.NoError(t, n.server.Serve(l)) })
	t.Cleanup(n.stop)
	return n
}

// A step handles one call to a scripted node.
type step func(grpc.ServerStream) error

// A script is a node that never responds to commands, and handles each other call with the next
// step.
type script struct {
	t          *testing.T
	steps      chan step
	hellos     chan *lockdv1.Hello // sent on the link
	links      atomic.Int32        // how many there have been
	pings      atomic.Int32
	leaderless atomic.Bool // for new links
	hung       atomic.Bool // heartbeats get no response
	log        kit.LogBuffer

	wantsAuthToken bool
}

// scripted runs a test in virtual time, with a connected backend whose auth token is "secret".
func scripted(t *testing.T, test func(*testing.T, *script, *Backend)) {
	token := filepath.Join(t.TempDir(), "token")
	replaceFile(t, token, "secret")
	scriptedWith(t, Options{AuthTokenFile: token}, test)
}

func scriptedWith(t *testing.T, o Options, test func(*testing.T, *script, *Backend)) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{t: t, steps: make(chan step, 8), hellos: make(chan *lockdv1.Hello)}
		s.wantsAuthToken = o.AuthTokenFile != ""
		l, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.UnknownServiceHandler(s.serve))
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)
		o.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
		test(t, s, openInMemory(t, l, o))
		require.Empty(t, s.steps, "an expected call was not made")
	})
}

func (s *script) serve(_ any, stream grpc.ServerStream) error {
	ctx := stream.Context()
	method, _ := grpc.Method(ctx)
	if s.wantsAuthToken {
		assert.Equal(s.t, []string{"Bearer secret"}, metadata.ValueFromIncomingContext(ctx, "authorization"))
	}
	switch method {
	case lockdv1.Lockd_Stream_FullMethodName:
		return s.greet(stream)
	case lockdv1.Lockd_Status_FullMethodName: // statusAt works for any cluster's node
	default:
		assert.Equal(s.t, []string{"c1"}, metadata.ValueFromIncomingContext(ctx, wire.ClusterKey))
	}
	select {
	case next := <-s.steps:
		return next(stream)
	default:
		s.t.Errorf("unexpected call of %s", method)
		return status.Error(codes.InvalidArgument, "unexpected")
	}
}

func (s *script) greet(stream grpc.ServerStream) error {
	s.links.Add(1)
	_ = stream.SetHeader(wire.Format()) // it fails only if the stream has ended
	pinged := make(chan struct{}, 1)
	go func() {
		for frame := new(lockdv1.ClientFrame); stream.RecvMsg(frame) == nil; frame.Reset() {
			if len(frame.GetCommands()) == 0 {
				s.pings.Add(1)
				if !s.hung.Load() {
					wait.Wake(pinged)
				}
			}
		}
	}()
	hello := &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n1"}
	if s.leaderless.Load() {
		hello.Leader = ""
	}
	for stream.SendMsg(&lockdv1.ServerFrame{Hello: hello}) == nil {
		select {
		case hello = <-s.hellos:
		case <-pinged:
			hello = nil
		case <-stream.Context().Done():
			return nil
		}
	}
	return nil
}

// receive checks the next message from the client.
func (s *script) receive(stream grpc.ServerStream, want proto.Message) {
	got := want.ProtoReflect().New().Interface()
	if err := stream.RecvMsg(got); err != nil || !proto.Equal(got, want) {
		s.t.Errorf("received %.300v, %v; want %.300v", got, err, want)
	}
}

// expect adds a step that checks the request and sends the replies.
func (s *script) expect(request proto.Message, replies ...proto.Message) {
	s.steps <- func(stream grpc.ServerStream) (err error) {
		s.receive(stream, request)
		for _, reply := range replies {
			err = errors.Join(err, stream.SendMsg(reply))
		}
		return err
	}
}

// fail adds a step that fails.
func (s *script) fail(err error) {
	s.steps <- func(grpc.ServerStream) error { return wire.StatusError(err) }
}

// hang is a step that outlasts all of the client's timeouts.
func hang(stream grpc.ServerStream) error {
	select {
	case <-stream.Context().Done():
		return status.Error(codes.Unavailable, "canceled")
	case <-time.After(time.Hour):
		return status.Error(codes.InvalidArgument, "the client never gave up")
	}
}

// pass advances virtual time.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
