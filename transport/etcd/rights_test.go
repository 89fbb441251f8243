package etcd

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// authorizerOf returns an authorizer for a policy with rules for the identity "me" and for anyone.
func authorizerOf(t *testing.T, rules, anyone string) (_ *access.Authorizer, change func(rules, anyone string)) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "policy.yaml")
	change = func(rules, anyone string) {
		text := "identities:\n  - {name: me, auth-tokens: [" + access.HashAuthToken("me") + "], rules: [" + rules +
			"]}\nanyone: [" +
			anyone + "]\n"
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	change(rules, anyone)
	authorizer, err := access.Open(access.Options{Policy: file})
	require.NoError(t, err)
	t.Cleanup(authorizer.Close)
	return authorizer, change
}

// A denied lock transaction names the right to write, although it compares and reads first. A
// denied read keeps etcd's exact error, which health checks expect.
func TestDenialNamesSufficientRight(t *testing.T) {
	authorizer, _ := authorizerOf(t, "{prefix: mine, rights: [acquire]}", "")
	me, key := authorizer.Caller("etcd", nil, nil).With("me"), []byte("other")
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	nested := func(op *pb.RequestOp) []*pb.RequestOp {
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{op}}}}}
	}
	const needsAcquire = `etcdserver: permission denied: me needs the right to acquire "other"`
	for _, c := range []struct {
		txn  *pb.TxnRequest
		want string
	}{
		{&pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}, Success: []*pb.RequestOp{get, put}}, needsAcquire},
		{&pb.TxnRequest{Success: nested(get), Failure: nested(put)}, needsAcquire},
		{&pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}}, rpctypes.ErrPermissionDenied.Error()},
		{&pb.TxnRequest{Failure: nested(get)}, rpctypes.ErrPermissionDenied.Error()},
	} {
		got := status.Convert(denied(check(me, "/etcdserverpb.KV/Txn", c.txn)))
		if got.Code() != codes.PermissionDenied || got.Message() != c.want {
			t.Errorf("%v: got %v; want PermissionDenied with %q", c.txn, got, c.want)
		}
	}
}

// A lease's keys are visible only to clients that may read all of them.
func TestKeysOfALease(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	authorizer, _ := authorizerOf(t, "{prefix: mine, rights: [acquire]}, {prefix: seen, rights: [read]}", "")
	b := n.Serving()
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	defer svc.Close(context.Background())
	s, me := newServer(svc, n.Serving(), nil), authorizer.Caller("etcd", nil, nil).With("me").Context(t.Context())
	defer s.Close(context.Background())
	for lease, keys := range [][]string{{"mine/a", "seen/a"}, {"mine/b", "other"}} {
		id := int64(lease + 1)
		if _, err := n.server.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: id, TTL: 60}); err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			if _, err := n.server.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Lease: id}); err != nil {
				t.Fatal(err)
			}
		}
		a, err := s.LeaseTimeToLive(me, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		if may := !slices.Contains(keys, "other"); may != (err == nil) || may && len(a.Keys) != len(keys) {
			t.Errorf("a lease with %q: %v, %v", keys, a, err)
		}
	}
}

// An observing stream revokes its client's rights after sending the first leader.
type observing struct {
	grpc.ServerStreamingServer[lockpb.LeaderResponse]
	ctx  context.Context
	sent func(*lockpb.LeaderResponse)
}

func (o *observing) Context() context.Context { return o.ctx }

func (o *observing) Send(r *lockpb.LeaderResponse) error {
	o.sent(r)
	return nil
}

// A client that has lost the right to read an election is not sent the next leader.
func TestObserveAfterRightsRevoked(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	authorizer, change := authorizerOf(t, "{prefix: e, rights: [read]}", "")
	b := n.Serving()
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	defer svc.Close(context.Background())
	s, me := newServer(svc, n.Serving(), nil), authorizer.Caller("etcd", nil, nil).With("me")
	defer s.Close(context.Background())
	proclaim := func(value string) {
		if _, err := n.server.Put(t.Context(), &pb.PutRequest{Key: []byte("e/1"), Value: []byte(value)}); err != nil {
			t.Error(err)
		}
	}
	proclaim("one")
	told := 0
	err = s.Observe(&lockpb.LeaderRequest{Name: []byte("e")},
		&observing{ctx: me.Context(t.Context()), sent: func(r *lockpb.LeaderResponse) {
			told++
			change("", "")
			kit.WaitFor(t, "end of the rights", func() bool { return me.Check(actionObserve, "e") != nil })
			proclaim("two")
		}})
	if !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) || told != 1 {
		t.Errorf("told of %d leaders: %v", told, err)
	}
}

// A keep-alive stream lasts for days. A client that loses all rights meanwhile cannot keep its
// locks through it.
func TestRenewalAfterRightsRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authorizer, change := authorizerOf(t, "{prefix: a, rights: [acquire]}", "")
		s := &server{service: &service.Service{Authorizer: authorizer}}
		s.renewals.run = func(context.Context, *keyspace.Request) (*keyspace.Response, error) {
			return nil, errors.New("not needed")
		}
		r := &renewing{ctx: authorizer.Caller("etcd", nil, nil).With("me").Context(t.Context()), before: func(n int) {
			if n == 2 {
				change("", "")
				time.Sleep(time.Minute)
			}
		}}
		to := make(chan *part, 3)
		if err := s.receiveRenewals(r, to); status.Code(err) != codes.PermissionDenied || r.received != 2 {
			t.Errorf("%d renewals: %v", r.received, err)
		}
		time.Sleep(time.Minute) // until the previous renewal is sent
	})
}

// A renewing is a stream of three renewals, with a hook before each.
type renewing struct {
	pb.Lease_LeaseKeepAliveServer
	ctx      context.Context
	before   func(n int)
	received int
}

func (r *renewing) Context() context.Context { return r.ctx }

func (r *renewing) Recv() (*pb.LeaseKeepAliveRequest, error) {
	if r.received == 3 {
		return nil, io.EOF
	}
	r.received++
	r.before(r.received)
	return &pb.LeaseKeepAliveRequest{ID: int64(r.received)}, nil
}

// An expiring backend has a fixed request expiry and records its commands.
type expiring struct {
	*mem.Backend
	expires []api.Instant
}

func (*expiring) Expiry() api.Instant { return 4711 }

func (e *expiring) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpKeyspace {
		e.expires = append(e.expires, c.Expires)
		return api.Result{Status: api.StatusLimit}, nil // the result does not matter
	}
	return e.Backend.Do(ctx, c)
}

func (e *expiring) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	r, err := e.Do(context.Background(), c)
	respond(c.Key(), r, err)
}

// A write expires, because its client might have given up and retried. Reads are harmless.
func TestRequestsExpire(t *testing.T) {
	b := &expiring{Backend: mem.New()}
	defer b.Close()
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	defer svc.Close(context.Background())
	s := newServer(svc, &history{State: keyspace.New()}, nil)
	defer s.Close(context.Background())
	key := keyspace.Interval{Key: "a"}
	one := func(kind keyspace.OpKind) []keyspace.Op { return []keyspace.Op{{Kind: kind, Interval: key}} }
	for _, c := range []struct {
		request keyspace.Request
		expires api.Instant
	}{
		{keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: one(keyspace.Put)}}, 4711},
		{keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Else: one(keyspace.Delete)}}, 4711},
		{keyspace.Request{Kind: keyspace.Revoke, Lease: 1}, 4711},
		{keyspace.Request{Kind: keyspace.Grant, Lease: 1, TTL: 9}, 4711},
		{keyspace.Request{Kind: keyspace.TimeToLive, Lease: 1}, 0},
	} {
		b.expires = nil
		_, _ = s.do(t.Context(), &c.request)
		if !slices.Equal(b.expires, []api.Instant{c.expires}) {
			t.Errorf("%+v expires at %v", c.request, b.expires)
		}
	}
}

// Only an auth token is a valid password. An empty one fails, so that the client does not consider
// itself logged in.
func TestLoginNeedsAnAuthToken(t *testing.T) {
	authorizer, _ := authorizerOf(t, "{prefix: a, rights: [acquire]}", "{prefix: public, rights: [read]}")
	anonymous := authorizer.Caller("etcd", nil, nil).Context(t.Context())
	for password, want := range map[string]error{
		"me": nil, "wrong": rpctypes.ErrGRPCAuthFailed, "": rpctypes.ErrGRPCAuthFailed,
	} {
		withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
			s.service.Authorizer = authorizer
			_, err := s.Authenticate(anonymous, &pb.AuthenticateRequest{Name: "x", Password: password})
			if !errors.Is(err, want) {
				t.Errorf("%q: got %v; want %v", password, err, want)
			}
		})
	}
}

func TestAuthStatusHidesTheClusterFromUnknownClients(t *testing.T) {
	authorizer, _ := authorizerOf(t, "{prefix: a, rights: [acquire]}", "")
	withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
		s.service.Authorizer = authorizer
		for token, header := range map[string]*pb.ResponseHeader{"me": s.header(1), "wrong": {}, "": {}} {
			got, err := s.AuthStatus(authorizer.Caller("etcd", nil, nil).With(token).Context(t.Context()), nil)
			require.NoError(t, err)
			wantMessage(t, got, &pb.AuthStatusResponse{Header: header, Enabled: true, AuthRevision: 1})
		}
	})
}
