package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// gRPC buffers unread responses even after their calls have returned. They are charged to the
// client's identity until it reads them or disconnects. Once over quota, its next call is rejected
// with a reason.
func TestUnreadReplies(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	node.server.service.Usage.WithLimit(usage.UnreadBytes, 4<<20)
	good := dial(t, node)
	put(t, good, "k", string(make([]byte, keyspace.ValueSizeMax-1)))
	// A reply that fits the stream's window would move to the client's buffers, read or not.
	for i := range 64<<10/keyspace.ValueSizeMax + 1 {
		put(t, good, fmt.Sprint("k", i), string(make([]byte, keyspace.ValueSizeMax-1)))
	}
	ask := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	greedy, err := grpc.NewClient(node.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
	require.NoError(t, err)
	defer greedy.Close()
	ctx, stop := context.WithCancel(contextOf(t))
	defer stop()
	calls := 0
	kit.WaitFor(t, "refusal", func() bool {
		for range 100 { // never received
			stream, err := greedy.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb.KV/Range")
			if err != nil || stream.SendMsg(ask) != nil || stream.CloseSend() != nil {
				t.Fatalf("got %v; want the request to be sent", err)
			}
			calls++
		}
		_, err = pb.NewKVClient(greedy).Range(ctx, ask)
		return err != nil || calls > 5000
	})
	// before or after it was executed
	if code := status.Code(err); code != codes.ResourceExhausted && code != codes.Aborted {
		t.Errorf("after %d calls: %v", calls, err)
	}
	if _, err := good.Get(ctx, "k"); err != nil {
		t.Errorf("another connection, which reads its replies: %v", err)
	}
	_ = greedy.Close()
	kit.WaitFor(t, "end of what the connection had", func() bool {
		return node.server.service.Usage.Total(usage.UnreadBytes) == 0
	})
}

// A client cannot exceed its quota of buffered responses, even by sending all requests up front or
// by using many connections.
func TestLargeUnreadReplies(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	const limit = 8 << 20
	node.server.service.Usage.WithLimit(usage.UnreadBytes, limit)
	good := dial(t, node)
	value := string(make([]byte, keyspace.ValueSizeMax-1))
	for i := range 50 {
		put(t, good, fmt.Sprint("k", i), value)
	}
	ctx, stop := context.WithCancel(contextOf(t))
	defer stop()
	ask := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")} // 800 KiB
	var calls []grpc.ClientStream
	for range 10 {
		greedy, err := grpc.NewClient(node.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
		require.NoError(t, err)
		defer greedy.Close()
		for range 4 {
			stream, err := greedy.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb.KV/Range")
			require.NoError(t, err)
			calls = append(calls, stream)
		}
	}
	kit.WaitFor(t, "all calls have begun", func() bool {
		return node.server.service.Usage.Total(usage.Requests) >= len(calls)
	})
	for _, stream := range calls { // never received
		require.NoError(t, errors.Join(stream.SendMsg(ask), stream.CloseSend()))
	}
	kit.WaitFor(t, "end of the calls", func() bool { return node.server.service.Usage.Total(usage.Requests) == 0 })
	if kept := node.server.service.Usage.Total(usage.UnreadBytes); kept < limit/8 || kept > limit/2 {
		t.Errorf("%d bytes of replies are kept", kept)
	}
	put(t, good, "other", "v")
}

// A node has several copies of a large response until it is encoded (as JSON, for the gateway), so
// it builds only a few at a time.
func TestLargeResponsesTakeTurns(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	client := dial(t, node)
	for i := range 2 * largeResponse / keyspace.ValueSizeMax {
		put(t, client, fmt.Sprint("k", i), string(make([]byte, keyspace.ValueSizeMax-1)))
	}
	s := node.server
	gateway, err := newGateway(s)
	require.NoError(t, err)
	defer gateway.Close()
	for _, c := range []struct {
		end  string
		busy int
	}{{"l", 1}, {"k0", 0}} {
		ctx, replied := s.service.Arrived(contextOf(t))
		if _, err := s.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte(c.end)}); err != nil ||
			len(s.largeReads) != c.busy {
			t.Errorf("keys up to %s: %d slots are used, %v", c.end, len(s.largeReads), err)
		}
		replied()
		ctx, replied = s.service.Arrived(contextOf(t))
		body := transcript{}.encode(`{"key":"<k>","range_end":"<` + c.end + `>"}`)
		w := httptest.NewRecorder()
		gateway.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/v3/kv/range", strings.NewReader(body)))
		if w.Code != http.StatusOK || len(s.largeReads) != c.busy {
			t.Errorf("keys up to %s as JSON: %d slots are used, status %d", c.end, len(s.largeReads), w.Code)
		}
		replied()
	}
	if len(s.largeReads) > 0 {
		t.Error("the slot is still used")
	}
}
