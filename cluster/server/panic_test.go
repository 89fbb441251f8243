package server_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// A faulty backend panics on the lock "bug" and on any watch.
type faulty struct{ backend.Backend }

func (b faulty) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Name == "bug" {
		panic("a bug that this test has planted")
	}
	return b.Backend.Inspect(ctx, q)
}

func (faulty) Watch(context.Context, backend.WatchQuery) iter.Seq2[backend.Events, error] {
	panic("a bug that this test has planted")
}

// A faultyNode has no keyspace, so all its methods panic.
type faultyNode struct{ serving.Node }

// In every protocol, a panic ends only that client's connection or request.
func TestPanicEndsOnlyItsConnection(t *testing.T) {
	port, address := serveFaulty(t)
	ask := func(request string) string {
		conn, err := net.Dial("tcp", address)
		require.NoError(t, err)
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		all, err := io.ReadAll(conn)
		if err != nil {
			return err.Error()
		}
		return string(all)
	}
	call := func(f func(context.Context, *grpc.ClientConn) error) string {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		defer conn.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := f(ctx, conn); err == nil || ctx.Err() != nil {
			return fmt.Sprintf("the call did not fail: %v", err)
		}
		return ""
	}
	bystander, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer bystander.Close()
	replies := bufio.NewReader(bystander)
	for _, p := range []struct {
		name string
		fail func() string
		want string
	}{
		{"Redis", func() string { return ask("*2\r\n$3\r\nGET\r\n$3\r\nbug\r\n") }, ""},
		{"HTTP", func() string { return ask("GET /v1/locks/bug HTTP/1.1\r\nHost: localhost\r\n\r\n") }, ""},
		{"HTTP, events", func() string { return ask("GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n") }, ""},
		{"HTTP, for the gateway of etcd", func() string {
			return ask("POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 34\r\n\r\n" +
				`{"key":"YnVn","serializable":true}`)
		}, "500 Internal Server Error"},
		{"gRPC", func() string {
			return call(func(ctx context.Context, conn *grpc.ClientConn) error {
				_, err := lockdv1.NewLockdClient(conn).Inspect(ctx, &lockdv1.InspectRequest{Name: "bug"})
				return err
			})
		}, ""},
		{"gRPC, a stream", func() string {
			return call(func(ctx context.Context, conn *grpc.ClientConn) error {
				events, err := lockdv1.NewLockdClient(conn).Watch(ctx, &lockdv1.WatchRequest{})
				if err == nil {
					_, err = events.Recv()
				}
				return err
			})
		}, ""},
		{"etcd", func() string {
			return call(func(ctx context.Context, conn *grpc.ClientConn) error {
				_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("bug"), Serializable: true})
				return err
			})
		}, ""},
		{"etcd, a stream", func() string {
			return call(func(ctx context.Context, conn *grpc.ClientConn) error {
				watch, err := pb.NewWatchClient(conn).Watch(ctx)
				if err == nil {
					err = watch.Send(&pb.WatchRequest{
						RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("bug")}}})
				}
				if err == nil {
					_, err = watch.Recv()
				}
				return err
			})
		}, ""},
	} {
		before := port.Stats().Panics
		if got := p.fail(); got != p.want && (p.want == "" || !strings.Contains(got, p.want)) {
			t.Errorf("%s: %q, not %q", p.name, got, p.want)
		}
		if n := port.Stats().Panics - before; n == 0 {
			t.Errorf("%s: no panic was counted", p.name)
		}
		_, _ = io.WriteString(bystander, "PING\r\n")
		if got, err := replies.ReadString('\n'); got != "+PONG\r\n" {
			t.Fatalf("%s: another connection got %q, %v; want +PONG", p.name, got, err)
		}
	}
}

// serveFaulty serves all client protocols on one port.
func serveFaulty(t *testing.T) (*transport.Port, string) {
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	b := faulty{mem.New()}
	t.Cleanup(func() { _ = b.Close() })
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Panics: port.Panics()})
	require.NoError(t, err)
	h := &host.Host{Node: faultyNode{}, Service: svc}
	keys, err := etcd.Protocol{}.Start(port, h)
	require.NoError(t, err)
	redis, err := resp.Protocol{}.Start(port, h)
	require.NoError(t, err)
	h.Extensions = []host.Extension{keys}
	pages, err := web.New(h, web.Options{})
	require.NoError(t, err)
	for l, server := range map[net.Listener]host.Server{
		port.Listener(transport.GRPC): rpc.New(h, rpc.Options{}),
		port.Listener(transport.HTTP): pages,
		redis.Listener:                redis.Server,
	} {
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() {
			now, cancel := context.WithCancel(context.Background())
			cancel()
			_ = server.Shutdown(now)
		})
	}
	t.Cleanup(func() { _ = svc.Close(context.Background()); keys.Abort() })
	return port, port.Addr().String()
}
