package etcd

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// callerWith returns a client with the given policy rules.
func callerWith(t *testing.T, rules string) *access.Caller {
	t.Helper()
	authorizer := accesstest.Open(t,
		"identities:\n  - {name: me, auth-tokens: ["+access.HashAuthToken("me")+"], rules: ["+rules+"]}\n")
	return authorizer.Caller("etcd", nil, nil).With("me")
}

// Every part of a transaction is checked, in both branches.
func TestTransactionNeedsAllRights(t *testing.T) {
	who := callerWith(t, "{prefix: mine, rights: [acquire]}, {prefix: seen, rights: [read]}")
	get := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
	}
	put := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
	}
	remove := func(key, end string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
			RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
	}
	for _, c := range []struct {
		op  *pb.RequestOp
		may bool
	}{
		{get("mine"), true}, {get("seen"), true}, {get("other"), false},
		{put("mine"), true}, {put("seen"), false},
		{remove("mine", ""), true}, {remove("seen", ""), false}, {remove("mine", "minf"), false},
	} {
		fine, within := get("mine"),
			&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: []*pb.RequestOp{c.op}}}}
		for branch, r := range map[string]*pb.TxnRequest{
			"success": {Success: []*pb.RequestOp{fine, c.op}, Failure: []*pb.RequestOp{fine}},
			"failure": {Success: []*pb.RequestOp{fine}, Failure: []*pb.RequestOp{fine, c.op}},
			"nested":  {Success: []*pb.RequestOp{fine}, Failure: []*pb.RequestOp{within}},
		} {
			if err := check(who, "/etcdserverpb.KV/Txn", r); (err == nil) != c.may {
				t.Errorf("%v in the branch %s: %v", c.op, branch, err)
			}
		}
	}
	if check(who, "/etcdserverpb.KV/Txn", &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("other")}}}) == nil {
		t.Error("an unreadable key was compared")
	}
}

// A command names the barred lock if the client has rights on that lock's keys but not on the lock.
func TestRestrict(t *testing.T) {
	const both = ", rights: [acquire, release]}"
	for _, c := range []struct{ rules, key, end, barred string }{
		{"{prefix: jobs/6" + both, "jobs/6a", "", "jobs"},
		{"{prefix: jobs/6" + both, "jobs/6/a", "", ""},
		{"{prefix: jobs/6" + both, "jobs/6/a/b", "", ""},
		{"{prefix: jobs/" + both, "jobs/6a", "", ""},
		{"{prefix: jobs" + both, "jobs/6a", "", ""},
		{"{prefix: jobs/6" + both, "jobs/6", "jobs/7", "jobs"},
		{"{prefix: jobs/6" + both, "jobs/6/a/b", "jobs/6/a/c", "jobs"}, // covers none of its keys
		{"{prefix: a/b/c" + both, "a/b/c", "a/b/d", "a/b"},
		{"{prefix: jobs/, rights: [acquire]}, {prefix: jobs/6" + both, "jobs/6", "jobs/7", "jobs"},
		{"{prefix: jobs/" + both, "jobs/", "jobs0", ""},
		{`{prefix: ""` + both, "jobs/6", "jobs/7", ""},
	} {
		r := &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
			Else: []keyspace.Op{{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: c.key, End: c.end}}},
		}}
		restrict(callerWith(t, c.rules), r)
		if got := c.key[:r.Txn.Else[0].Barred]; got != c.barred {
			t.Errorf("with %s, deleting %q to %q bars %q, want %q", c.rules, c.key, c.end, got, c.barred)
		}
	}
}

// A command names the locks in which the client may change only its own entries.
func TestOwnOnly(t *testing.T) {
	const own, any = ", rights: [acquire]}", ", rights: [acquire, release]}"
	for _, c := range []struct{ rules, key, end, own string }{
		{"{prefix: jobs/" + own, "jobs/6a", "", "jobs/6a"},
		{"{prefix: jobs/" + any, "jobs/6a", "", ""},
		{"{prefix: jobs/" + own + ", {prefix: jobs/6" + any, "jobs/6a", "", "jobs"},
		{"{prefix: jobs/" + own + ", {prefix: jobs/6" + any, "jobs/6/a", "", ""},
		{"{prefix: jobs/" + own, "jobs", "", "jobs"},
		{"{prefix: jobs/" + any, "jobs/", "jobs0", ""},
	} {
		for _, kind := range []keyspace.OpKind{keyspace.Put, keyspace.Delete} {
			op := keyspace.Op{Kind: kind, Interval: keyspace.Interval{Key: c.key, End: c.end}}
			r := &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{op}}}
			restrict(callerWith(t, c.rules), r)
			if got := c.key[:r.Txn.Then[0].Own]; got != c.own {
				t.Errorf("with %s, operation %d on %q may change only its own places in %q, not in %q",
					c.rules, kind, c.key, got, c.own)
			}
		}
	}
}

// A gateway client disconnects before its request is handled. Without a policy it has no rights on
// an encrypted port, even though the gateway's own connection is plaintext.
func TestDisconnectedCaller(t *testing.T) {
	authorizer, err := access.Open(access.Options{})
	require.NoError(t, err)
	defer authorizer.Close()
	callers := &httpCallers{authorizer: authorizer}
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(callerKey, "7"))
	if authorizer.CallerOf(callers.TagRPC(ctx, nil)).May(access.Acquire, "x") {
		t.Error("an unidentified caller may lock")
	}
}

func TestEveryRequestIsCheckedByItsKey(t *testing.T) {
	who := callerWith(t, "{prefix: mine, rights: [acquire]}")
	for name, allowed := range map[string]bool{"mine": true, "other": false} {
		key := []byte(name)
		for method, request := range map[string]any{
			"/v3lockpb.Lock/Lock":             &lockpb.LockRequest{Name: key},
			"/v3lockpb.Lock/Unlock":           &lockpb.UnlockRequest{Key: key},
			"/v3electionpb.Election/Campaign": &lockpb.CampaignRequest{Name: key},
			"/v3electionpb.Election/Leader":   &lockpb.LeaderRequest{Name: key},
			"/v3electionpb.Election/Proclaim": &lockpb.ProclaimRequest{Leader: &lockpb.LeaderKey{Key: key}},
			"/v3electionpb.Election/Resign":   &lockpb.ResignRequest{Leader: &lockpb.LeaderKey{Key: key}},
		} {
			if err := check(who, method, request); (err == nil) != allowed {
				t.Errorf("%s of %s: %v", method, name, err)
			}
		}
	}
	key, end := []byte("mine"), []byte("z")
	require.Error(t, check(who, actionRange, &pb.RangeRequest{Key: key, RangeEnd: end}), "other keys are read")
	compare := &pb.TxnRequest{Compare: []*pb.Compare{{Key: key, RangeEnd: end}}}
	require.Error(t, check(who, "/etcdserverpb.KV/Txn", compare), "other keys are compared")
}
