package etcd

import (
	"context"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Actions in access.Needs that are also checked within transactions and streams.
const (
	actionRange       = "/etcdserverpb.KV/Range"
	actionPut         = "/etcdserverpb.KV/Put"
	actionDelete      = "/etcdserverpb.KV/DeleteRange"
	actionDeleteRange = "/etcdserverpb.KV/DeleteRange of a range"
	actionWatch       = "/etcdserverpb.Watch/Watch"
	actionObserve     = "/v3electionpb.Election/Observe"
	actionKeepAlive   = "/etcdserverpb.Lease/LeaseKeepAlive"
	actionTimeToLive  = "/etcdserverpb.Lease/LeaseTimeToLive"

	// onOthers is appended to an action that changes another identity's key in a lock queue.
	onOthers = " (other holder)"
)

// allow is the server's access.Allow. Watches are checked individually when they start.
func (s *server) allow(ctx context.Context, method string, request any) error {
	err := check(s.service.Authorizer.CallerOf(ctx), method, request)
	if errors.Is(err, backend.ErrUnsupported) {
		return status.Errorf(codes.Unimplemented,
			"lockd: %s is not supported: only keys, leases, watches, locks and elections are",
			method[strings.LastIndexByte(method, '/')+1:])
	}
	return denied(err)
}

// check authorizes a request by its content. Checks that depend on state travel with the command;
// see restrict.
func check(who *access.Caller, method string, request any) error {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return checkRange(who, method, r.Key, r.RangeEnd)
	case *pb.PutRequest:
		return who.Check(method, string(r.Key))
	case *pb.DeleteRangeRequest:
		if len(r.RangeEnd) > 0 {
			return checkRange(who, actionDeleteRange, r.Key, r.RangeEnd)
		}
		return who.Check(method, string(r.Key))
	case *pb.TxnRequest:
		return checkTxn(who, method, r)
	case *lockpb.ProclaimRequest:
		return who.Check(method, string(r.GetLeader().GetKey()))
	case *lockpb.ResignRequest:
		return who.Check(method, string(r.GetLeader().GetKey()))
	case *lockpb.UnlockRequest:
		return who.Check(method, string(r.Key))
	case interface{ GetName() []byte }: // a lock or election request
		return who.Check(method, string(r.GetName()))
	default:
		return who.Check(method)
	}
}

// checkTxn checks everything that a transaction might read or write, in both branches. Writes come
// first, because their rights include reading: the error then names a right that suffices.
func checkTxn(who *access.Caller, method string, r *pb.TxnRequest) error {
	if err := who.Check(method); err != nil {
		return err
	}
	if err := checkOps(who, r, true); err != nil {
		return err
	}
	return checkOps(who, r, false)
}

// checkOps checks either the writes or the reads of a transaction and of those nested in it.
func checkOps(who *access.Caller, r *pb.TxnRequest, writes bool) (err error) {
	for i := 0; err == nil && !writes && i < len(r.Compare); i++ {
		err = checkRange(who, actionRange, r.Compare[i].Key, r.Compare[i].RangeEnd)
	}
	for _, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for i := 0; err == nil && i < len(ops); i++ {
			switch op := ops[i]; {
			case op.GetRequestTxn() != nil:
				err = checkOps(who, op.GetRequestTxn(), writes)
			case !writes && op.GetRequestRange() != nil:
				err = check(who, actionRange, op.GetRequestRange())
			case writes && op.GetRequestPut() != nil:
				err = check(who, actionPut, op.GetRequestPut())
			case writes && op.GetRequestDeleteRange() != nil:
				err = check(who, actionDelete, op.GetRequestDeleteRange())
			}
		}
	}
	return err
}

func checkRange(who *access.Caller, action string, key, end []byte) error {
	if len(end) == 0 {
		return who.Check(action, string(key))
	}
	return who.CheckRange(action, string(key), string(end))
}

// denied converts a denial to etcd's errors, on which etcd clients log in again if they can.
//
// etcd's clients recognize an error by its whole message. A denied read keeps that message, because
// health checks such as etcdctl's count it as a success, and the missing right is evident. Any
// other denial also names the right.
func denied(err error) error {
	d, is := errors.AsType[*access.Denied](err)
	switch {
	case !is:
		return err
	case d.BadAuthToken:
		return rpctypes.ErrGRPCInvalidAuthToken
	case d.Identity == "":
		return rpctypes.ErrGRPCUserEmpty
	case d.Need.Rights == access.Read:
		return rpctypes.ErrGRPCPermissionDenied
	default:
		return status.Error(codes.PermissionDenied, rpctypes.ErrPermissionDenied.Error()+": "+d.Error())
	}
}

// Authenticate implements pb.AuthServer. The password is a lockd auth token and the user is
// ignored. Clients then send the auth token with every call.
func (s *server) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	if !s.service.Authorizer.HasPolicy() {
		return nil, rpctypes.ErrGRPCAuthNotEnabled // clients continue without an auth token
	}
	if r.Password == "" || s.service.Authorizer.CallerOf(ctx).With(r.Password).Check("login") != nil {
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &pb.AuthenticateResponse{Header: s.header(s.node.KeyspaceRevision()), Token: r.Password}, nil
}

// AuthStatus implements pb.AuthServer.
func (s *server) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	a := &pb.AuthStatusResponse{Header: &pb.ResponseHeader{}, Enabled: s.service.Authorizer.HasPolicy(), AuthRevision: 1}
	if s.service.Authorizer.CallerOf(ctx).Known() { // the method is public, but the header is not
		a.Header = s.header(s.node.KeyspaceRevision())
	}
	return a, nil
}

// A request names its keys, but not always the locks that it changes: the key NAME/ID might be an
// entry in NAME's queue, and revoking a lease deletes whatever is attached to it. A node's view of
// that can be stale. The command therefore carries the client's restrictions, and the keyspace
// enforces them when it applies the command.

// restrict records a client's restrictions in a request.
func restrict(who *access.Caller, r *keyspace.Request) {
	if r.Kind == keyspace.Grant {
		r.By = keyspace.Identity(who.OwnerNumber())
	} else {
		r.By = leasesOf(who)
	}
	for _, ops := range [][]keyspace.Op{r.Txn.Then, r.Txn.Else} {
		for i := range ops {
			ops[i].Barred, ops[i].Own = barred(who, &ops[i]), ownOnly(who, &ops[i])
		}
	}
}

// leasesOf returns the identity whose leases a client may use: its own, or 0 for all leases if it
// may acquire and release every name. Lease IDs are visible in listings, and revoking a lease
// releases the locks that its keys hold.
func leasesOf(who *access.Caller) keyspace.Identity {
	if who.May(access.Acquire|access.Release, "") {
		return 0
	}
	return keyspace.Identity(who.OwnerNumber())
}

// barred finds a lock that an operation could change without the client having the right; see
// keyspace.Op. The key NAME/ID can be an entry in NAME's queue. A range can cover entries of many
// locks, but at most one of those is barred: the whole range lies under a rule's prefix, which must
// then be NAME/ followed by the start of an ID.
func barred(who *access.Caller, o *keyspace.Op) int {
	action := changeOf(o)
	if action == "" {
		return 0
	}
	for slash := strings.LastIndexByte(o.Key, '/'); slash > 0; slash = strings.LastIndexByte(o.Key[:slash], '/') {
		if !who.MayDo(action, o.Key[:slash]) {
			return slash
		}
		if o.End == "" {
			break
		}
	}
	return 0
}

// ownOnly finds the locks in which an operation may change only the client's own entries; see
// keyspace.Op. The key can be a lock itself, or an entry in the queue of the lock that prefixes it.
// A client that may delete a range may release every lock in it.
func ownOnly(who *access.Caller, o *keyspace.Op) int {
	action := changeOf(o)
	if action == "" || o.End != "" {
		return 0
	}
	if !who.MayDo(action+onOthers, o.Key) {
		return len(o.Key)
	}
	if slash := strings.LastIndexByte(o.Key, '/'); slash > 0 && !who.MayDo(action+onOthers, o.Key[:slash]) {
		return slash
	}
	return 0
}

// changeOf returns an operation's action in access.Needs, or "" if the operation is read-only.
func changeOf(o *keyspace.Op) string {
	switch {
	case o.Kind == keyspace.Put:
		return actionPut
	case o.Kind == keyspace.Delete && o.End != "":
		return actionDeleteRange
	case o.Kind == keyspace.Delete:
		return actionDelete
	default:
		return ""
	}
}

// refuseLock audits and returns the error for a request that would have changed a barred lock.
func refuseLock(who *access.Caller, r *keyspace.Request, lock string) error {
	for _, ops := range [][]keyspace.Op{r.Txn.Then, r.Txn.Else} {
		for i := range ops {
			o, action := &ops[i], ""
			switch {
			case o.Barred > 0 && o.Key[:o.Barred] == lock:
				action = changeOf(o)
			case o.Own >= len(lock) && strings.HasPrefix(o.Key, lock):
				action = changeOf(o) + onOthers
			default:
				continue
			}
			if err := denied(who.Check(action, lock)); err != nil {
				return err
			}
		}
	}
	return rpctypes.ErrGRPCPermissionDenied // the policy has just changed
}
