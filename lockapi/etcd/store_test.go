package etcd

import (
	"bytes"
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/lockapi"
)

// A store is an in-memory fake of etcd, so that a test controls when a request arrives and whether
// its response does. Leases end only when revoked.
type store struct {
	clientv3.KV    // other methods are not used
	pb.LeaseClient // nor these

	mu       sync.Mutex // guards the fields below
	revision int64
	term     uint64
	keys     map[string]*mvccpb.KeyValue
	leases   map[int64]int64 // their TTL
	events   []*clientv3.Event
	changed  chan struct{} // closed at the next change
	// lost, if set, selects transactions that are delayed and get no response. The test may commit
	// them later.
	lost func(*transaction) bool
	// renewed, if set, is called between a lease renewal and its response.
	renewed func()
	// lagging makes new watches start at the first revision, as on a server that is far behind.
	lagging bool
	// opsMax, if set, is like --max-txn-ops.
	opsMax int
}

func newStore() *store {
	return &store{
		revision: 1, term: 1, keys: make(map[string]*mvccpb.KeyValue), leases: make(map[int64]int64),
		changed: make(chan struct{}),
	}
}

// open returns the backend of a process that uses the store.
func (s *store) open(t *testing.T) *Backend {
	client := clientv3.NewCtxClient(context.Background())
	client.KV, client.Watcher = s, s
	b := newBackend(client, "")
	b.leases = s
	b.newWatcher = func() clientv3.Watcher { return s }
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// client returns a client with a process of its own.
func (s *store) client(t *testing.T) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(s.open(t), lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func (s *store) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: s.revision, RaftTerm: s.term}
}

// A transaction executes on each Commit.
type transaction struct {
	*store
	ctx             context.Context
	conditions      []clientv3.Cmp
	then, otherwise []clientv3.Op
}

func (s *store) Txn(ctx context.Context) clientv3.Txn { return &transaction{store: s, ctx: ctx} }

func (t *transaction) If(c ...clientv3.Cmp) clientv3.Txn {
	t.conditions = c
	return t
}

func (t *transaction) Then(o ...clientv3.Op) clientv3.Txn {
	t.then = o
	return t
}

func (t *transaction) Else(o ...clientv3.Op) clientv3.Txn {
	t.otherwise = o
	return t
}

func (t *transaction) Commit() (*clientv3.TxnResponse, error) {
	if err := t.ctx.Err(); err != nil {
		return nil, err
	}
	t.mu.Lock()
	lost := t.lost
	t.mu.Unlock()
	if lost != nil && lost(t) {
		return nil, context.DeadlineExceeded
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.opsMax > 0 && len(t.then) > t.opsMax {
		return nil, rpctypes.ErrTooManyOps
	}
	r := &clientv3.TxnResponse{Succeeded: t.allHold(t.conditions)}
	todo := t.then
	if !r.Succeeded {
		todo = t.otherwise
	}
	if slices.ContainsFunc(todo, func(o clientv3.Op) bool { return !o.IsGet() }) {
		t.revision++
	}
	for _, o := range todo {
		answer := &pb.ResponseOp{}
		switch {
		case o.IsPut():
			t.put(o)
		case o.IsTxn(): // a conditional delete
			conditions, then, _ := o.Txn()
			nested := &pb.TxnResponse{Succeeded: t.allHold(conditions)}
			if nested.Succeeded {
				t.delete(string(then[0].KeyBytes()))
			}
			answer.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: nested}
		default:
			found := t.find(o.KeyBytes(), o.RangeBytes())
			answer.Response = &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{Kvs: found,
				Count: int64(len(found))}}
		}
		r.Responses = append(r.Responses, answer)
	}
	r.Header = t.header()
	return r, nil
}

func (s *store) allHold(conditions []clientv3.Cmp) bool {
	return !slices.ContainsFunc(conditions, func(c clientv3.Cmp) bool { return !s.holds(c.GetCompare()) })
}

// holds reports whether a condition is true of all keys in its range, or of a missing key if the
// range is empty.
func (s *store) holds(c *pb.Compare) bool {
	found := s.find(c.Key, c.RangeEnd)
	if len(found) == 0 {
		found = append(found, &mvccpb.KeyValue{})
	}
	return !slices.ContainsFunc(found, func(kv *mvccpb.KeyValue) bool {
		is, want := kv.ModRevision, c.GetModRevision()
		if c.Target == pb.Compare_CREATE {
			is, want = kv.CreateRevision, c.GetCreateRevision()
		}
		return cmp.Compare(is, want) != map[pb.Compare_CompareResult]int{pb.Compare_EQUAL: 0, pb.Compare_LESS: -1,
			pb.Compare_GREATER: 1}[c.Result]
	})
}

// find returns copies of the keys in a half-open range, in creation order.
func (s *store) find(from, to []byte) (all []*mvccpb.KeyValue) {
	if string(to) == "\x00" { // etcd's notation for no end
		to = []byte{0xff}
	}
	for _, kv := range s.keys {
		if bytes.Equal(kv.Key, from) || len(to) > 0 && bytes.Compare(kv.Key, from) >= 0 && bytes.Compare(kv.Key, to) < 0 {
			all = append(all, &mvccpb.KeyValue{
				Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Lease: kv.Lease,
			})
		}
	}
	slices.SortFunc(all, func(a, b *mvccpb.KeyValue) int {
		return cmp.Or(cmp.Compare(a.CreateRevision, b.CreateRevision), bytes.Compare(a.Key, b.Key))
	})
	return all
}

func (s *store) put(o clientv3.Op) {
	kv := s.keys[string(o.KeyBytes())]
	if kv == nil {
		kv = &mvccpb.KeyValue{Key: o.KeyBytes(), CreateRevision: s.revision}
		s.keys[string(kv.Key)] = kv
	}
	kv.ModRevision = s.revision
	if lease := reflect.ValueOf(o).FieldByName("leaseID").Int(); lease != 0 { // there is no method for it
		kv.Lease = lease
	}
	if len(o.ValueBytes()) > 0 {
		kv.Value = o.ValueBytes()
	}
	s.publish(clientv3.EventTypePut, kv)
}

func (s *store) delete(key string) {
	if kv := s.keys[key]; kv != nil {
		delete(s.keys, key)
		s.publish(clientv3.EventTypeDelete, &mvccpb.KeyValue{Key: kv.Key, ModRevision: s.revision})
	}
}

func (s *store) publish(what mvccpb.Event_EventType, kv *mvccpb.KeyValue) {
	s.events = append(s.events, &clientv3.Event{
		Type: what, Kv: &mvccpb.KeyValue{Key: kv.Key, Value: kv.Value, ModRevision: kv.ModRevision},
	})
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *store) Put(ctx context.Context, key, value string, o ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	r, err := s.Txn(ctx).Then(clientv3.OpPut(key, value, o...)).Commit()
	if err != nil {
		return nil, err
	}
	return &clientv3.PutResponse{Header: r.Header}, nil
}

func (s *store) Get(ctx context.Context, key string, o ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.find([]byte(key), clientv3.OpGet(key, o...).RangeBytes())
	return &clientv3.GetResponse{Header: s.header(), Kvs: found, Count: int64(len(found))}, nil
}

// Watch confirms its creation, and then sends the later events of a key one by one.
func (s *store) Watch(ctx context.Context, key string, o ...clientv3.OpOption) clientv3.WatchChan {
	op, all := clientv3.OpGet(key, o...), make(chan clientv3.WatchResponse, 1)
	all <- clientv3.WatchResponse{Created: true}
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := len(s.events)
	if s.lagging {
		seen = 0
	}
	go func() {
		defer close(all)
		for {
			s.mu.Lock()
			events, changed := s.events[seen:], s.changed
			s.mu.Unlock()
			seen += len(events)
			for _, e := range events {
				if string(e.Kv.Key) != key || op.IsFilterPut() && e.Type == clientv3.EventTypePut {
					continue
				}
				select {
				case all <- clientv3.WatchResponse{Events: []*clientv3.Event{e}}:
				case <-ctx.Done():
					return
				}
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return all
}

func (*store) RequestProgress(context.Context) error { return nil }
func (*store) Close() error                          { return nil }

func (s *store) LeaseGrant(
	_ context.Context, r *pb.LeaseGrantRequest, _ ...grpc.CallOption,
) (*pb.LeaseGrantResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases[r.ID] = r.TTL
	return &pb.LeaseGrantResponse{Header: s.header(), ID: r.ID, TTL: r.TTL}, nil
}

func (s *store) LeaseRevoke(
	_ context.Context, r *pb.LeaseRevokeRequest, _ ...grpc.CallOption,
) (*pb.LeaseRevokeResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revision++
	delete(s.leases, r.ID)
	for key, kv := range s.keys {
		if kv.Lease == r.ID {
			s.delete(key)
		}
	}
	return &pb.LeaseRevokeResponse{Header: s.header()}, nil
}

func (s *store) LeaseTimeToLive(
	_ context.Context, r *pb.LeaseTimeToLiveRequest, _ ...grpc.CallOption,
) (*pb.LeaseTimeToLiveResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := &pb.LeaseTimeToLiveResponse{Header: s.header(), ID: r.ID, TTL: s.leases[r.ID]}
	for _, kv := range s.keys {
		if kv.Lease == r.ID {
			all.Keys = append(all.Keys, kv.Key)
		}
	}
	return all, nil
}

// LeaseKeepAlive returns a stream for one renewal.
func (s *store) LeaseKeepAlive(context.Context, ...grpc.CallOption) (pb.Lease_LeaseKeepAliveClient, error) {
	return &renewal{store: s}, nil
}

type renewal struct {
	grpc.ClientStream
	*store
	answer *pb.LeaseKeepAliveResponse
}

func (r *renewal) Send(q *pb.LeaseKeepAliveRequest) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer = &pb.LeaseKeepAliveResponse{Header: r.header(), ID: q.ID, TTL: r.leases[q.ID]}
	return nil
}

func (r *renewal) Recv() (*pb.LeaseKeepAliveResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.renewed != nil {
		r.renewed()
	}
	return r.answer, nil
}

func (r *renewal) CloseSend() error { return nil }
