package etcd

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A stubMember responds to reads with its ID, and to no watch.
type stubMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer

	id      uint64
	fault   atomic.Pointer[func(context.Context) error]
	watches atomic.Int64 // open streams
}

func (m *stubMember) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	if fault := m.fault.Load(); fault != nil {
		return nil, (*fault)(ctx)
	}
	return &pb.RangeResponse{Header: &pb.ResponseHeader{MemberId: m.id}}, nil
}

func (m *stubMember) Watch(stream pb.Watch_WatchServer) error {
	m.watches.Add(1)
	defer m.watches.Add(-1)
	<-stream.Context().Done()
	return nil
}

// openOnStubs returns a backend for three members, whose IDs are their indexes.
func openOnStubs(t *testing.T) (*Backend, []*stubMember) {
	var members []*stubMember
	var addresses []string
	for id := range uint64(3) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		m, server := &stubMember{id: id}, grpc.NewServer()
		pb.RegisterKVServer(server, m)
		pb.RegisterWatchServer(server, m)
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		members, addresses = append(members, m), append(addresses, listener.Addr().String())
	}
	return storetest.Open(t, "etcd://"+strings.Join(addresses, ",")).(*Backend), members
}

// A client stays with one member. Once that is useless, it takes its requests and its watches to
// another, and does not return.
func TestUselessMemberIsLeft(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"silent": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
		"no leader": func(context.Context) error { return rpctypes.ErrGRPCNoLeader },
		"learner":   func(context.Context) error { return rpctypes.ErrGRPCNotSupportedForLearner },
	} {
		t.Run(name, func(t *testing.T) {
			b, members := openOnStubs(t)
			ctx := storetest.Context(t)
			used := func() *stubMember {
				seen := make(map[uint64]bool)
				var id uint64
				for range 10 {
					r, err := b.client.Get(ctx, "x")
					require.NoError(t, err)
					id = r.Header.MemberId
					seen[id] = true
				}
				require.Len(t, seen, 1)
				return members[id]
			}
			b.machine.Go(func() { b.watchKey(b.ctx, workWatch, watchedKey{key: "x"}) })
			first := used()
			kit.WaitFor(t, "the watch", func() bool { return first.watches.Load() == 1 })
			first.fault.Store(&fault)
			kit.WaitFor(t, "another member's response", func() bool {
				short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				defer cancel()
				_, err := b.client.Get(short, "x")
				return err == nil
			})
			first.fault.Store(nil)
			require.NotSame(t, first, used())
			kit.WaitFor(t, "the watch to end", func() bool { return first.watches.Load() == 0 })
		})
	}
}
