package etcd

import (
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
	switch codeOf(err) {
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.NotFound, codes.OutOfRange,
		codes.FailedPrecondition:
		return true
	default:
		return false
	}
}

// badCertificate reports whether the TLS handshake failed. Only the error string reveals that.
func badCertificate(err error) bool {
	return strings.Contains(err.Error(), "authentication handshake failed")
}

// failure returns the error for a command that did not reach the state machine.
func (b *Backend) failure(err error) error {
	switch {
	case errors.Is(err, backend.ErrClosed) || b.ctx.Err() != nil:
		return fmt.Errorf("etcd: %w", backend.ErrClosed)
	case errors.Is(err, errGone) || errors.Is(err, rpctypes.ErrLeaseNotFound):
		return fmt.Errorf("etcd: %w: %w", backend.ErrUnknown, err) // the state machine will report it to the retry
	case badCertificate(err):
		return fmt.Errorf("etcd: %w; check ca, cert and key in the URL", err)
	case strings.Contains(err.Error(), "this is a lockd node"): // a lockd node's response to every acquire
		return fmt.Errorf("etcd: %w: %w", backend.ErrInvalid, err)
	case refused(err):
		return fmt.Errorf("etcd: %w; check the credentials in the URL and the user's permissions", err)
	}
	return fmt.Errorf("etcd: %w: %w", backend.ErrUnavailable, b.reason(err))
}

// reason adds the last etcd error to a context error.
func (b *Backend) reason(err error) error {
	if trouble := b.lastErr.Load(); trouble != nil && !errors.Is(err, *trouble) {
		return fmt.Errorf("%w (%w)", err, *trouble)
	}
	return err
}
