package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

var (
	errLongKey   = status.Errorf(codes.InvalidArgument, "lockd: keys are limited to %d bytes", keyspace.KeySizeMax)
	errLongValue = status.Errorf(codes.InvalidArgument, "lockd: values are limited to %d bytes", keyspace.ValueSizeMax)
	errCompare   = status.Error(codes.InvalidArgument, "lockd: unknown comparison target or result")
	errAlarm     = status.Error(codes.Unimplemented, "lockd: alarms are not supported")
	errNotEtcd   = status.Error(codes.FailedPrecondition,
		"lockd: "+phrase.IsNode+", not an etcd server: use a lockd:// URL")
	errNestedRange = status.Error(codes.Unimplemented, "lockd: nested transactions can compare only single keys")
	errNoRequest   = status.Error(codes.InvalidArgument, "lockd: unknown operation in transaction")
	errTooLarge    = status.Error(codes.ResourceExhausted,
		"lockd: transaction reads too much: move the reads to separate requests")
)

// refusal returns the error for a request that the keyspace rejected. Clients compare codes and
// messages with etcd's.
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
		return status.Errorf(codes.FailedPrecondition,
			"lockd: %q is a read-only placeholder for a holder or waiter that uses another protocol", name)
	case keyspace.Ordinary:
		return status.Errorf(codes.FailedPrecondition,
			"lockd: %q exists as an ordinary key and cannot join the queue: delete it", name)
	case keyspace.Semaphore:
		return status.Errorf(codes.FailedPrecondition, "lockd: %q is currently a semaphore", name)
	case keyspace.Duplicate:
		return rpctypes.ErrGRPCDuplicateKey
	case keyspace.TooLarge:
		return errTooLarge
	default:
		return status.Errorf(codes.ResourceExhausted, "lockd: limit reached: %s", name)
	}
}

// leaderError converts a timeout to "no leader", which is what etcd returns for lease requests.
func leaderError(err error) error {
	if errors.Is(err, rpctypes.ErrGRPCTimeout) {
		return rpctypes.ErrGRPCNoLeader
	}
	return err
}

// errorOf converts the error of a request that got no response to a gRPC error.
func errorOf(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return status.FromContextError(context.Canceled).Err()
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, caller.ErrGone):
		return status.FromContextError(context.DeadlineExceeded).Err()
	case errors.Is(err, backend.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	case errors.Is(err, backend.ErrClosed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, backend.ErrUnknown):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, backend.ErrUnsupported):
		return status.Error(codes.FailedPrecondition, "lockd: "+err.Error())
	case errors.Is(err, backend.ErrInvalid):
		return rpctypes.ErrGRPCRequestTooLarge
	default:
		return status.Error(codes.Internal, err.Error())
	}
}
