package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/certs"
)

// An UnreachedError reports that no node responded before the context ended. It matches
// ErrUnavailable and the context's error.
type UnreachedError struct {
	// Endpoints lists the endpoints passed to Open, in order, with the result of the last
	// connection attempt.
	Endpoints []EndpointError
	cause     error
}

// An EndpointError is the result of the last connection attempt to an endpoint. Err is nil if the
// attempt succeeded or there has been none.
type EndpointError struct {
	Endpoint string // HOST:PORT
	Err      error
}

// Error implements error.
func (e *UnreachedError) Error() string {
	var failed []string
	for _, p := range e.Endpoints {
		if p.Err != nil {
			failed = append(failed, p.Endpoint+": "+p.Err.Error())
		}
	}
	text := backend.ErrUnavailable.Error()
	if len(failed) > 0 {
		text += " (" + strings.Join(failed, "; ") + ")"
	}
	if e.cause != nil { // nil if the context has not ended
		text += ": " + e.cause.Error()
	}
	return text
}

// Unwrap returns ErrUnavailable and the context's error.
func (e *UnreachedError) Unwrap() []error { return []error{backend.ErrUnavailable, e.cause} }

// Failed reports whether the last connection attempt to every endpoint failed.
func (e *UnreachedError) Failed() bool {
	return e.all(func(err error) bool { return err != nil })
}

// Refused reports whether every endpoint refused the connection: the host is up, but nothing
// listens on the port or TLS is misconfigured.
func (e *UnreachedError) Refused() bool {
	return e.all(func(err error) bool {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, new(*certs.Problem))
	})
}

func (e *UnreachedError) all(is func(error) bool) bool {
	for _, p := range e.Endpoints {
		if !is(p.Err) {
			return false
		}
	}
	return true
}

// Reach waits until the backend is connected to a node, even one without a leader. The error is an
// *UnreachedError if ctx ends first, a *ClustersError, or ErrClosed. It is ErrUnavailable if ctx
// has ended and the cluster is waiting for a backup to be restored.
func (b *Backend) Reach(ctx context.Context) error {
	l, err := b.currentLink(ctx)
	if err == nil && l.hello.Load().GetAwaitsBackup() && ctx.Err() != nil {
		return fmt.Errorf("%w: the cluster replaces a lost one and grants nothing until its backup is restored (lockd "+
			"snapshot restore): %w",
			backend.ErrUnavailable, ctx.Err())
	}
	return err
}

// unreachedError returns the error for a caller whose context has ended.
func (b *Backend) unreachedError(ctx context.Context) error {
	return &UnreachedError{Endpoints: b.book.failures(), cause: ctx.Err()}
}

// reason returns the useful part of a connection error, without the address and operation.
func reason(err error) error {
	var errno syscall.Errno
	var op *net.OpError
	var problem *certs.Problem
	var overload *backend.OverloadError
	switch {
	case errors.As(err, &problem):
		return problem
	case errors.As(err, &overload):
		return overload
	case errors.As(err, &errno):
		return errno
	case errors.As(err, &op):
		return op.Err
	case errors.Is(err, context.DeadlineExceeded):
		return errSilent
	}
	if s, ok := status.FromError(err); ok {
		return errors.New(s.Message())
	}
	return err
}

var errSilent = errors.New("no response")
