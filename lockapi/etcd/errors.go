package etcd

import (
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// codeOf returns the gRPC code of an etcd client error.
func codeOf(err error) codes.Code {
	if theirs := (rpctypes.EtcdError{}); errors.As(err, &theirs) {
		return theirs.Code()
	}
	return status.Code(err)
}

// refused reports whether a server rejected a request, so that a retry is pointless.
func refused(err error) bool {
	if badCertificate(err) {
		return true
	}
	if errors.Is(rpctypes.Error(err), rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)) {
		return false // another member will serve it
	}
	switch codeOf(err) {
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.NotFound, codes.OutOfRange,
		codes.FailedPrecondition:
		return true
	default:
		return false
	}
}

// blamesCredentials reports whether etcd has rejected the user. Two such errors have the code of
// any invalid request.
func blamesCredentials(err error) bool {
	code, theirs := codeOf(err), rpctypes.Error(err)
	return code == codes.PermissionDenied || code == codes.Unauthenticated ||
		errors.Is(theirs, rpctypes.ErrAuthFailed) || errors.Is(theirs, rpctypes.ErrUserEmpty)
}

// badCertificate reports whether TLS has rejected a handshake, as opposed to a server that stopped
// during one. Only the error string reveals that. In TLS 1.3, the server's alert about the client's
// certificate follows the handshake, but still precedes any request's effect.
func badCertificate(err error) bool {
	_, cause, _ := strings.Cut(err.Error(), handshakeFailed)
	_, alert, _ := strings.Cut(err.Error(), "remote error: tls: ")
	return strings.Contains(cause, "tls: ") || strings.Contains(alert, "certificate")
}

// handshakeFailed is in gRPC's error if TLS could not be set up.
const handshakeFailed = "authentication handshake failed"

// isFull reports whether etcd has exceeded its quota. The request that exceeds it takes effect.
func isFull(err error) bool { return errors.Is(rpctypes.Error(err), rpctypes.ErrNoSpace) }

// failure returns the error for a command that did not reach the state machine.
func (b *Backend) failure(err error) error {
	switch {
	case errors.Is(err, backend.ErrClosed) || b.ctx.Err() != nil:
		return fmt.Errorf("etcd: %w", backend.ErrClosed)
	case errors.Is(err, errGone) || errors.Is(err, rpctypes.ErrLeaseNotFound):
		return fmt.Errorf("etcd: %w: %w", backend.ErrUnknown, err) // the state machine will report it to the retry
	case strings.Contains(err.Error(), phrase.IsNode): // a lockd node's response to every acquire
		return fmt.Errorf("etcd: %w: %w", backend.ErrInvalid, err)
	case refused(err):
		return fmt.Errorf("etcd: %w", b.advise(err))
	}
	return fmt.Errorf("etcd: %w: %w", backend.ErrUnavailable, b.advise(err))
}

// advise adds to an error from etcd what to do about it.
func (b *Backend) advise(err error) error {
	explained := b.credentials.Explain(err)
	switch {
	case badCertificate(err) || errors.As(explained, new(*pki.Problem)):
		if unloaded := b.credentials.Failure(); unloaded != nil {
			return fmt.Errorf("%w; the changed files cannot be loaded: %w", explained, unloaded)
		}
		return fmt.Errorf("%w; check ca, cert and key in the URL", explained)
	case isFull(err):
		return fmt.Errorf("%w; compact and defragment etcd, then run etcdctl alarm disarm", rpctypes.ErrNoSpace)
	case errors.Is(rpctypes.Error(err), rpctypes.ErrTooManyOps):
		return fmt.Errorf("%w: %w; an acquire needs two for each name: raise etcd's --max-txn-ops",
			backend.ErrLimit, rpctypes.ErrTooManyOps)
	case isTooLarge(err):
		return fmt.Errorf("%w: %w; raise etcd's --max-request-bytes", backend.ErrLimit, rpctypes.ErrRequestTooLarge)
	case blamesCredentials(err):
		return fmt.Errorf("%w; check the credentials in the URL, and that the user may read and write its prefix",
			rpctypes.Error(err))
	case strings.Contains(err.Error(), "unsupported operations in txn"): // kine's response to every acquire
		return fmt.Errorf("%w: the server implements only a part of etcd, as kine does: %s; use etcd or another backend",
			backend.ErrUnsupported, rpctypes.ErrorDesc(err))
	// etcd hangs up on the wrong scheme, but so does a proxy whose servers are down: keep retrying.
	case b.credentials == nil && strings.Contains(err.Error(), "error reading server preface"):
		return fmt.Errorf("%w; if etcd uses TLS, use etcds://", err)
	case strings.Contains(err.Error(), handshakeFailed):
		return fmt.Errorf("%w; if etcd does not use TLS, use etcd:// without ca, cert and key", err)
	}
	return err
}
