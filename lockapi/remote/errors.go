package remote

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// An UnreachedError reports that no node with a leader responds, and the most likely cause. It
// matches ErrUnavailable and, if the caller's context has ended, the context's error.
type UnreachedError struct {
	// Endpoints lists the endpoints passed to Open, in order, with the result of the last
	// connection attempt.
	Endpoints []EndpointError
	connected string // the address of a node that responds, which need not be an endpoint; or ""
	spareOf   string // if that node is a spare, its leader's address; or ""
	source    string // see Options.source
	newFleet  error  // why the client does not join its fleet's new cluster, or nil
	cause     error  // the context's error, or nil
}

// An EndpointError is the result of the last connection attempt to an endpoint. Err is nil if the
// attempt succeeded, or was unnecessary because another node responds.
type EndpointError struct {
	Endpoint string // HOST:PORT
	Err      error
}

// Error implements error.
func (e *UnreachedError) Error() string {
	if e.cause == nil {
		return e.Diagnosis()
	}
	return e.cause.Error() + ": " + e.Diagnosis()
}

// Unwrap returns ErrUnavailable and the context's error, if any.
func (e *UnreachedError) Unwrap() []error {
	if e.cause == nil {
		return []error{backend.ErrUnavailable}
	}
	return []error{backend.ErrUnavailable, e.cause}
}

// Failed reports whether no node responds at all, not even one without a leader.
func (e *UnreachedError) Failed() bool {
	return e.all(func(err error) bool { return err != nil })
}

// Refused reports whether every endpoint refused the connection: the host is up, but nothing
// listens on the port or TLS is misconfigured.
func (e *UnreachedError) Refused() bool {
	return e.all(func(err error) bool {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, new(*pki.Problem))
	})
}

func (e *UnreachedError) all(is func(error) bool) bool {
	for _, p := range e.Endpoints {
		if !is(p.Err) {
			return false
		}
	}
	return e.connected == ""
}

// Reach waits until the backend is connected to a node, even one without a leader. The error is an
// *UnreachedError if ctx ends first, a *ClustersError, or ErrClosed.
func (b *Backend) Reach(ctx context.Context) error {
	_, err := b.currentLink(ctx)
	return err
}

// unreachedError describes the endpoints. cause is the error of the caller's context, or nil.
func (b *Backend) unreachedError(cause error) error {
	e := &UnreachedError{Endpoints: b.book.failures(), source: b.options.source, cause: cause}
	if l := b.responsiveLink(); l != nil {
		e.connected = l.address
		if h := l.hello.Load(); h.GetSpare() {
			e.spareOf = h.GetLeaderAddress()
		}
		return e
	}
	e.newFleet = b.book.obstacleToJoining()
	for i, p := range e.Endpoints {
		unfinished := dial.ErrSilent // a dial or a request is still pending
		if len(b.addressesOf(p.Endpoint)) == 0 {
			unfinished = dnscache.ErrPending
		}
		e.Endpoints[i].Err = cmp.Or(p.Err, unfinished)
	}
	return e
}

// reason returns the useful part of a connection error, without the address and operation.
func reason(err error) error {
	if cause := dial.Cause(err); cause != nil {
		return cause
	}
	s, ok := status.FromError(err)
	switch {
	case !ok:
		return err
	case s.Code() == codes.Canceled: // by the timeout of the dial
		return dial.ErrSilent
	case strings.Contains(s.Message(), "server preface"):
		return errOtherProtocol
	}
	message, _, _ := strings.Cut(s.Message(), "; transport: ") // a proxy's error page follows
	return errors.New(message)
}

var errOtherProtocol = errors.New("the server closed the connection, or uses another protocol")
