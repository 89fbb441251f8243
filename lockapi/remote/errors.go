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

// An UnreachedError says that no node answered before the context ended. errors.Is finds
// ErrUnavailable and the context's error.
type UnreachedError struct {
	// Endpoints are those given to Open, in that order, with the result of the last
	// connection attempt.
	Endpoints []EndpointError
	cause     error
}

// An EndpointError is the result of the last connection attempt to an endpoint. Err is nil if
// it succeeded, or if there was none yet.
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
	if e.cause != nil { // nobody may have set a time
		text += ": " + e.cause.Error()
	}
	return text
}

// Unwrap returns ErrUnavailable and the context's error.
func (e *UnreachedError) Unwrap() []error { return []error{backend.ErrUnavailable, e.cause} }

// Failed tells whether the last connection attempt to every endpoint failed.
func (e *UnreachedError) Failed() bool {
	return e.all(func(err error) bool { return err != nil })
}

// Refused tells whether every endpoint refused the connection: its host answers, but no process
// listens on the port, or TLS is not set up right between the two.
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

// Reach waits until the backend is connected to a node, which need not know a leader. The error
// is an *UnreachedError if ctx ends first, a *ClustersError, or ErrClosed. If ctx has ended, and the node's cluster awaits its backup, it is
// ErrUnavailable.
func (b *Backend) Reach(ctx context.Context) error {
	l, err := b.currentLink(ctx)
	if err == nil && l.hello.Load().GetAwaitsBackup() && ctx.Err() != nil {
		return fmt.Errorf("%w: the cluster takes the place of a lost one, and grants nothing before it has its backup (lockd snapshot restore): %w",
			backend.ErrUnavailable, ctx.Err())
	}
	return err
}

// unreachedError is the error for a caller whose context has ended.
func (b *Backend) unreachedError(ctx context.Context) error {
	return &UnreachedError{Endpoints: b.book.failures(), cause: ctx.Err()}
}

// reason returns the useful part of a connection error. The rest repeats the address and the
// operation.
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

var errSilent = errors.New("no answer")
