package etcd

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A fakeNode is the learner "a" in virtual time. Without a leader, it blocks all but stale reads.
type fakeNode struct {
	*mem.Backend
	keys *history

	mu      sync.Mutex
	leader  string
	changed chan struct{}
}

func (n *fakeNode) elect(leader string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leader = leader
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *fakeNode) LeaderChanges() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

func (n *fakeNode) Status(context.Context) (admin.Status, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return admin.Status{
		ClusterID: "cluster", Node: "a", Leader: n.leader, Term: 3, AppliedIndex: 9,
		Nodes: []admin.NodeStatus{{ID: "a", Address: "a:1"}, {ID: "b", Address: "b:2", Voter: true}},
	}, nil
}

func (n *fakeNode) reachLeader(ctx context.Context) error {
	if now, _ := n.Status(ctx); now.Leader == "" {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (n *fakeNode) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpKeyspace && n.reachLeader(ctx) != nil {
		return api.Result{}, errors.Join(backend.ErrUnknown, ctx.Err())
	}
	return n.Backend.Do(ctx, c)
}

// A fakeKeyspace is a fakeNode's serving.Keyspace.
type fakeKeyspace struct {
	*history
	node *fakeNode
}

func (k fakeKeyspace) ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error) {
	if !stale && k.node.reachLeader(ctx) != nil {
		return nil, ctx.Err()
	}
	return k.history.ReadKeyspace(ctx, stale)
}

func withFakeNode(t *testing.T, test func(t *testing.T, n *fakeNode, s *server)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{
			Backend: mem.New(), keys: &history{State: keyspace.New()}, leader: "b", changed: make(chan struct{}),
		}
		n.keys.put("k")
		svc, err := service.New(n, service.Options{Node: servingtest.FuncsOf(n)})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, errors.Join(svc.Close(context.Background()), n.Close())) })
		test(t, n, newServer(svc, fakeKeyspace{n.keys, n}, nil))
	})
}

// A fakeStream is a client's stream in virtual time.
type fakeStream[Request, Response any] struct {
	grpc.ServerStream
	ctx       context.Context
	requests  chan *Request
	responses chan *Response
	ended     chan error
}

func newFakeStream[Request, Response any](ctx context.Context) *fakeStream[Request, Response] {
	return &fakeStream[Request, Response]{
		ctx: ctx, requests: make(chan *Request, 1), responses: make(chan *Response, 100), ended: make(chan error, 1),
	}
}

func (f *fakeStream[_, _]) Context() context.Context { return f.ctx }

func (f *fakeStream[_, Response]) Send(r *Response) error {
	f.responses <- r
	return nil
}

func (f *fakeStream[Request, _]) Recv() (*Request, error) {
	select {
	case r := <-f.requests:
		return r, nil
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
}

// ask sends a request and returns the next response, or nil if there is none.
func (f *fakeStream[Request, Response]) ask(r *Request) *Response {
	f.requests <- r
	return nextOrZero(f.responses)
}

func nextOrZero[T any](from chan T) (v T) {
	select {
	case v = <-from:
	case <-time.After(testTimeout):
	}
	return v
}

func openWatch(ctx context.Context, s *server) *fakeStream[pb.WatchRequest, pb.WatchResponse] {
	f := newFakeStream[pb.WatchRequest, pb.WatchResponse](ctx)
	go func() { f.ended <- s.Watch(f) }()
	synctest.Wait()
	return f
}

func openKeepAlive(ctx context.Context, s *server) *fakeStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse] {
	f := newFakeStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse](ctx)
	go func() { f.ended <- s.LeaseKeepAlive(f) }()
	synctest.Wait()
	return f
}

func requiringLeader(ctx context.Context) context.Context {
	return metadata.NewIncomingContext(ctx,
		metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
}

func errOf[T any](_ T, err error) error { return err }

func TestRequestsInAnOutage(t *testing.T) {
	withFakeNode(t, func(t *testing.T, n *fakeNode, s *server) {
		n.elect("")
		ctx, key := t.Context(), []byte("k")
		assert.ErrorIs(t, errOf(s.Range(ctx, &pb.RangeRequest{Key: key})), rpctypes.ErrGRPCTimeout)
		assert.ErrorIs(t, errOf(s.Range(requiringLeader(ctx), &pb.RangeRequest{Key: key})), rpctypes.ErrGRPCNoLeader)
		assert.NoError(t, errOf(s.Range(ctx, &pb.RangeRequest{Key: key, Serializable: true})))
		assert.ErrorIs(t, errOf(s.Range(ctx, &pb.RangeRequest{Key: key, Serializable: true, Revision: 9})),
			rpctypes.ErrGRPCFutureRev)
		assert.ErrorIs(t, errOf(s.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{})), rpctypes.ErrGRPCNoLeader)
		assert.ErrorIs(t, errOf(s.LeaseLeases(ctx, nil)), rpctypes.ErrGRPCNoLeader)
		assert.NoError(t, errOf(s.MemberList(ctx, &pb.MemberListRequest{})))
		assert.ErrorIs(t, errOf(s.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})), rpctypes.ErrGRPCTimeout)

		// Some clients would repeat a write after Unavailable.
		assert.Equal(t, codes.DeadlineExceeded, status.Code(errOf(s.Put(ctx, &pb.PutRequest{Key: key}))))
		assert.Equal(t, codes.DeadlineExceeded, status.Code(errOf(s.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 9}))))

		renewals := openKeepAlive(ctx, s)
		renewals.requests <- &pb.LeaseKeepAliveRequest{ID: 1}
		assert.ErrorIs(t, nextOrZero(renewals.ended), rpctypes.ErrGRPCNoLeader)

		health := httptest.NewRecorder()
		(&gateway{node: s.node}).ServeHTTP(health, httptest.NewRequest(http.MethodGet, healthPath, nil))
		assert.Equal(t, http.StatusServiceUnavailable, health.Code)
	})
}

// Streams that require a leader survive an election, but not an outage. Other watches survive both.
func TestStreamsInAnOutage(t *testing.T) {
	withFakeNode(t, func(t *testing.T, n *fakeNode, s *server) {
		strict := requiringLeader(t.Context())
		patient := openWatch(t.Context(), s)
		watches, renewals := openWatch(strict, s), openKeepAlive(strict, s)
		n.elect("")
		time.Sleep(leaderlessMax / 2)
		n.elect("b")
		assert.NoError(t, nextOrZero(watches.ended))
		assert.NoError(t, nextOrZero(renewals.ended))

		n.elect("")
		assert.ErrorIs(t, nextOrZero(watches.ended), rpctypes.ErrGRPCNoLeader)
		assert.ErrorIs(t, nextOrZero(renewals.ended), rpctypes.ErrGRPCNoLeader)
		require.Len(t, openWatch(strict, s).ended, 1, "a new watch stream is accepted")
		require.Len(t, openKeepAlive(strict, s).ended, 1, "a new keep-alive stream is accepted")

		began := time.Now()
		for range 3 {
			assert.EqualValues(t, 1,
				patient.ask(create(&pb.WatchCreateRequest{Key: []byte("k")})).GetHeader().GetRevision())
		}
		assert.Equal(t, watchStartTimeout, time.Since(began)) // only the first one waits
	})
}
