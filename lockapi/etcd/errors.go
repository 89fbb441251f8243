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

// codeOf is the code of an error of etcd's client.
func codeOf(err error) codes.Code {
	if theirs := (rpctypes.EtcdError{}); errors.As(err, &theirs) {
		return theirs.Code()
	}
	return status.Code(err)
}

// refused tells whether a server has refused a request, so that a repeat is useless.
func refused(err error) bool {
	if badCertificate(err) {
		return true
	}
	switch codeOf(err) {
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.NotFound, codes.OutOfRange, codes.FailedPrecondition:
		return true
	}
	return false
}

// badCertificate tells whether client and server do not accept each other's certificates. There is only a text that says so.
func badCertificate(err error) bool {
	return strings.Contains(err.Error(), "authentication handshake failed")
}

// failure is the error of a command that the machine has not seen.
func (b *Backend) failure(err error) error {
	switch {
	case errors.Is(err, backend.ErrClosed) || b.ctx.Err() != nil:
		return fmt.Errorf("etcd: %w", backend.ErrClosed)
	case errors.Is(err, errGone) || errors.Is(err, errFenced) || errors.Is(err, rpctypes.ErrLeaseNotFound):
		return fmt.Errorf("etcd: %w: %w", backend.ErrUnknown, err) // the machine will say so
	case badCertificate(err):
		return fmt.Errorf("etcd: %w; check ca, cert and key in the URL", err)
	case strings.Contains(err.Error(), "this is a node of lockd"): // a node answers so to each acquire
		return fmt.Errorf("etcd: %w: %w", backend.ErrInvalid, err)
	case refused(err):
		return fmt.Errorf("etcd: %w; check the user and the password in the URL, and the user's rights", err)
	}
	return fmt.Errorf("etcd: %w: %w", backend.ErrUnavailable, b.reason(err))
}

// reason adds the last trouble with etcd to the error of a context.
func (b *Backend) reason(err error) error {
	if trouble := b.trouble.Load(); trouble != nil && !errors.Is(err, *trouble) {
		return fmt.Errorf("%w (%w)", err, *trouble)
	}
	return err
}
