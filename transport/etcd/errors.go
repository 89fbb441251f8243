package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
)

var (
	errLongKey     = status.Errorf(codes.InvalidArgument, "lockd: keys have at most %d bytes", keyspace.KeySizeMax)
	errLongValue   = status.Errorf(codes.InvalidArgument, "lockd: values have at most %d bytes", keyspace.ValueSizeMax)
	errCompare     = status.Error(codes.InvalidArgument, "lockd: unknown target or result of a comparison")
	errAlarm       = status.Error(codes.Unimplemented, "lockd: there are no alarms")
	errNotEtcd     = status.Error(codes.FailedPrecondition, "lockd: this is a node of lockd, not an etcd server: its URL begins with lockd://")
	errNestedRange = status.Error(codes.Unimplemented, "lockd: with a transaction in another one, both can only compare single keys")
	errNoRequest   = status.Error(codes.InvalidArgument, "lockd: an operation of the transaction is of no known kind")
	errTooLarge    = status.Error(codes.ResourceExhausted, "lockd: too much to read in one transaction: read in several requests, apart from the one that writes")
)

// refusal is the error for a request that the keyspace has refused. Clients compare codes and texts with
// etcd's.
func refusal(code keyspace.Code, name string) error {
	switch code {
	case keyspace.LeaseNotFound:
		return rpctypes.ErrGRPCLeaseNotFound
	case keyspace.LeaseExists:
		return rpctypes.ErrGRPCLeaseExist
	case keyspace.KeyNotFound:
		return rpctypes.ErrGRPCKeyNotFound
	case keyspace.FutureRevision:
		return rpctypes.ErrGRPCFutureRev
	case keyspace.Compacted:
		return rpctypes.ErrGRPCCompacted
	case keyspace.ReadOnly:
		return status.Errorf(codes.FailedPrecondition, "lockd: %q stands for somebody who holds or waits for a lock by other means: it cannot be changed", name)
	case keyspace.Ordinary:
		return status.Errorf(codes.FailedPrecondition, "lockd: %q exists as an ordinary key, so that it is no place in a queue: delete it", name)
	case keyspace.Semaphore:
		return status.Errorf(codes.FailedPrecondition, "lockd: %q is a semaphore now", name)
	case keyspace.Guarded:
		return status.Errorf(codes.FailedPrecondition, "lockd: %q is also locked in Redis, and only lockd's own clients can have it", name)
	case keyspace.Duplicate:
		return rpctypes.ErrGRPCDuplicateKey
	case keyspace.TooLarge:
		return errTooLarge
	default:
		return status.Errorf(codes.ResourceExhausted, "lockd: limit reached: %s", name)
	}
}

// leaderError is the error of a request about leases: etcd says more clearly why it was not answered.
func leaderError(err error) error {
	if errors.Is(err, rpctypes.ErrGRPCTimeout) {
		return rpctypes.ErrGRPCNoLeader
	}
	return err
}

// errorOf is the error for a request that was not answered.
func errorOf(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return status.FromContextError(context.Canceled).Err()
	case errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(context.DeadlineExceeded).Err()
	case errors.Is(err, backend.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	case errors.Is(err, backend.ErrClosed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, backend.ErrUnknown):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, backend.ErrInvalid):
		return rpctypes.ErrGRPCRequestTooLarge
	default:
		return status.Error(codes.Internal, err.Error())
	}
}
