package wire

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// convertError converts the backend's error for a command to the equivalent result, or to a refusal
// if there is none.
func convertError(err error) (api.Result, *lockdv1.Refused) {
	var limit *backend.LimitError
	var overload *backend.OverloadError
	m := &lockdv1.Refused{}
	switch {
	case errors.Is(err, backend.ErrUnknown):
		m.Refusal = lockdv1.Refusal_REFUSAL_UNKNOWN
	case errors.As(err, &overload):
		m.Refusal, m.Overload = lockdv1.Refusal_REFUSAL_OVERLOADED, overloadMessage(overload)
	case errors.Is(err, backend.ErrForbidden):
		m.Refusal, m.Reason = lockdv1.Refusal_REFUSAL_FORBIDDEN, strings.ToValidUTF8(err.Error(), "?")
	case errors.Is(err, backend.ErrBadSecret):
		return api.Result{Status: api.StatusBadSecret}, nil
	case errors.Is(err, backend.ErrSessionGone):
		return api.Result{Status: api.StatusSessionGone}, nil
	case errors.As(err, &limit):
		return limit.Result(), nil
	case errors.Is(err, backend.ErrInvalid):
		return api.Result{Status: api.StatusInvalid}, nil
	case errors.Is(err, backend.ErrUnsupported):
		return api.Result{Status: api.StatusLevel}, nil
	default: // any error other than ErrUnknown means that the command was not executed
		m.Refusal = lockdv1.Refusal_REFUSAL_UNAVAILABLE
	}
	return api.Result{}, m
}

func overloadMessage(overload *backend.OverloadError) *lockdv1.Overload {
	ms := max(0, min(overload.RetryAfter.Milliseconds(), 1<<31-1))
	return &lockdv1.Overload{What: strings.ToValidUTF8(overload.What, "?"), RetryAfterMs: uint32(ms)}
}

func overloadOf(m *lockdv1.Overload) *backend.OverloadError {
	return &backend.OverloadError{What: m.GetWhat(), RetryAfter: time.Duration(m.GetRetryAfterMs()) * time.Millisecond}
}

// StatusError converts an error to a gRPC status, for calls other than commands.
func StatusError(err error) error {
	code := codes.Unavailable
	var overload *backend.OverloadError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &overload):
		s := status.New(codes.ResourceExhausted, err.Error())
		if detailed, failed := s.WithDetails(overloadMessage(overload)); failed == nil {
			s = detailed
		}
		return s.Err()
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, backend.ErrInvalid):
		code = codes.InvalidArgument
	case errors.Is(err, backend.ErrUnsupported):
		code = codes.Unimplemented
	case errors.Is(err, backend.ErrCompacted):
		code = codes.OutOfRange
	case errors.Is(err, backend.ErrSessionGone):
		code = codes.NotFound
	case errors.Is(err, backend.ErrForbidden):
		code = codes.PermissionDenied
	case errors.Is(err, backend.ErrBadSecret):
		code = codes.Unauthenticated
	case errors.Is(err, backend.ErrRefused):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}

// ErrorOf converts a call's gRPC error to a backend error. It is ErrOverloaded if the node was
// overloaded, and ErrUnavailable if the call might succeed later or on another node.
func ErrorOf(err error) error {
	for _, detail := range status.Convert(err).Details() {
		if overload, ok := detail.(*lockdv1.Overload); ok {
			return overloadOf(overload)
		}
	}
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.InvalidArgument:
		return kindError{backend.ErrInvalid, err}
	case codes.OutOfRange:
		return kindError{backend.ErrCompacted, err}
	case codes.Unimplemented:
		return kindError{backend.ErrUnsupported, err}
	case codes.NotFound:
		return kindError{backend.ErrSessionGone, err}
	case codes.PermissionDenied:
		return kindError{backend.ErrForbidden, err}
	case codes.Unauthenticated:
		return kindError{backend.ErrBadSecret, err}
	case codes.FailedPrecondition:
		return kindError{backend.ErrRefused, err}
	case codes.Aborted:
		return kindError{backend.ErrUnknown, err}
	default:
		return kindError{backend.ErrUnavailable, err}
	}
}

// kindError adds a backend error to a gRPC error without changing its message.
type kindError struct{ kind, cause error }

func (e kindError) Error() string   { return status.Convert(e.cause).Message() }
func (e kindError) Unwrap() []error { return []error{e.kind, e.cause} }
