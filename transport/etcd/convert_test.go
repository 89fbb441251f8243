package etcd

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/serving/access"
)

func wantMessage(t *testing.T, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func TestRequestsKeepEveryField(t *testing.T) {
	key, end := []byte("a"), []byte("b")
	one, many := keyspace.Interval{Key: "a"}, keyspace.Interval{Key: "a", End: "b"}
	valid := func(op keyspace.Op, err error) keyspace.Op {
		t.Helper()
		require.NoError(t, err)
		return op
	}
	assert.Equal(t, keyspace.Op{Kind: keyspace.Get, Interval: many, Range: keyspace.Range{
		Limit: 1, Revision: 2, KeysOnly: true, Sort: keyspace.FieldModified, Order: keyspace.Descending,
		ModifiedMin: 3, ModifiedMax: 4, CreatedMin: 5, CreatedMax: 6,
	}}, valid(rangeOp(&pb.RangeRequest{
		Key: key, RangeEnd: end, Limit: 1, Revision: 2, KeysOnly: true,
		SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_DESCEND,
		MinModRevision: 3, MaxModRevision: 4, MinCreateRevision: 5, MaxCreateRevision: 6,
	})))
	assert.Equal(t, keyspace.Range{CountOnly: true}, valid(rangeOp(&pb.RangeRequest{Key: key, CountOnly: true})).Range)
	assert.Equal(t, keyspace.Op{Kind: keyspace.Put, Interval: one, Lease: 7, KeepValue: true, WithPrevious: true},
		valid(putOp(&pb.PutRequest{Key: key, Lease: 7, IgnoreValue: true, PrevKv: true})))
	assert.Equal(t, keyspace.Op{Kind: keyspace.Delete, Interval: many, WithPrevious: true},
		valid(deleteOp(&pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true})))
	for field, c := range map[keyspace.Field]*pb.Compare{
		keyspace.FieldVersion:  {Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 7}},
		keyspace.FieldCreated:  {Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 7}},
		keyspace.FieldModified: {Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: 7}},
		keyspace.FieldLease:    {Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: 7}},
	} {
		c.Key, c.RangeEnd = key, end
		c.Result = pb.Compare_LESS
		assert.Equal(t, keyspace.Compare{Interval: many, Field: field, Relation: keyspace.Less, Number: 7},
			compareOf(c))
	}
}

func TestInvalidRequests(t *testing.T) {
	key := []byte("k")
	_, err := putOp(&pb.PutRequest{Key: key, Value: key, IgnoreValue: true})
	assert.ErrorIs(t, err, rpctypes.ErrGRPCValueProvided)
	_, err = putOp(&pb.PutRequest{Key: key, Lease: 1, IgnoreLease: true})
	assert.ErrorIs(t, err, rpctypes.ErrGRPCLeaseProvided)
	_, err = txnOf(&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("app/" + sessionKey + "1")}}})
	assert.ErrorIs(t, err, errNotEtcd)
	_, err = new(server).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: keyspace.TTLMax + 1})
	assert.ErrorIs(t, err, rpctypes.ErrGRPCLeaseTTLTooLarge)
	_, err = new(server).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE})
	assert.ErrorIs(t, err, errAlarm)
}

func TestResponsesKeepEveryField(t *testing.T) {
	pair := keyspace.Pair{Key: "k", Value: "v", Created: 1, Modified: 2, Version: 3, Lease: 4}
	kvs := []*mvccpb.KeyValue{
		{Key: []byte("k"), Value: []byte("v"), CreateRevision: 1, ModRevision: 2, Version: 3, Lease: 4},
	}
	to := func(kind keyspace.OpKind) *pb.ResponseOp {
		return responseOp(&keyspace.Result{Kind: kind, Revision: 5, Pairs: []keyspace.Pair{pair}, Count: 6, More: true})
	}
	h := &pb.ResponseHeader{Revision: 5}
	wantMessage(t, to(keyspace.Get).GetResponseRange(), &pb.RangeResponse{Header: h, Kvs: kvs, Count: 6, More: true})
	wantMessage(t, to(keyspace.Put).GetResponsePut(), &pb.PutResponse{Header: h, PrevKv: kvs[0]})
	wantMessage(t, to(keyspace.Delete).GetResponseDeleteRange(),
		&pb.DeleteRangeResponse{Header: h, Deleted: 6, PrevKvs: kvs})
	wantMessage(t, eventOf(&keyspace.Event{Revision: 5, Before: &pair}, true),
		&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("k"), ModRevision: 5}, PrevKv: kvs[0]})
}

// Clients decide by these errors whether to retry, fail over or log in again.
func TestErrorsAreEtcds(t *testing.T) {
	for i, c := range []struct{ got, want error }{
		{refusal(keyspace.LeaseExists, ""), rpctypes.ErrGRPCLeaseExist},
		{refusal(keyspace.KeyNotFound, ""), rpctypes.ErrGRPCKeyNotFound},
		{refusal(keyspace.FutureRevision, ""), rpctypes.ErrGRPCFutureRev},
		{refusal(keyspace.Compacted, ""), rpctypes.ErrGRPCCompacted},
		{refusal(keyspace.Duplicate, ""), rpctypes.ErrGRPCDuplicateKey},
		{errorOf(backend.ErrOverloaded), rpctypes.ErrGRPCRequestTooManyRequests},
		{errorOf(backend.ErrClosed), rpctypes.ErrGRPCStopped},
		{errorOf(backend.ErrUnavailable), rpctypes.ErrGRPCTimeout},
		{errorOf(backend.ErrUnknown), rpctypes.ErrGRPCTimeout},
		{errorOf(caller.ErrGone), status.FromContextError(context.DeadlineExceeded).Err()},
		{denied(&access.Denied{BadAuthToken: true}), rpctypes.ErrGRPCInvalidAuthToken},
		{denied(&access.Denied{}), rpctypes.ErrGRPCUserEmpty},
	} {
		assert.ErrorIs(t, c.got, c.want, fmt.Sprint("case ", i))
	}
	for _, code := range []keyspace.Code{
		keyspace.ReadOnly, keyspace.Ordinary, keyspace.Semaphore,
	} {
		assert.Equal(t, codes.FailedPrecondition, status.Code(refusal(code, "k")))
	}
}
