package wire

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// OutcomeOf converts the backend's result of a command with key k to an outcome.
func OutcomeOf(k fsm.Key, r fsm.Result, err error) Outcome {
	o := Outcome{Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: k, Pos: -1, Result: r}}
	if err == nil {
		return o // before the variables below are allocated
	}
	var limit *backend.LimitError
	var overload *backend.OverloadError
	switch {
	case errors.Is(err, backend.ErrUnknown):
		o.Result, o.Refusal = fsm.Result{}, lockdv1.Refusal_REFUSAL_UNKNOWN
	case errors.As(err, &overload):
		o.Result, o.Refusal, o.Overload = fsm.Result{}, lockdv1.Refusal_REFUSAL_OVERLOADED, overload
	case errors.Is(err, backend.ErrForbidden):
		o.Result, o.Refusal, o.Reason = fsm.Result{}, lockdv1.Refusal_REFUSAL_FORBIDDEN, strings.ToValidUTF8(err.Error(), "?")
	case errors.Is(err, backend.ErrDenied):
		o.Result = fsm.Result{Status: fsm.StatusBadSecret}
	case errors.Is(err, backend.ErrSessionGone):
		o.Result = fsm.Result{Status: fsm.StatusSessionGone}
	case errors.Is(err, backend.ErrFenced):
		o.Result = fsm.Result{Status: fsm.StatusFenced}
	case errors.As(err, &limit):
		o.Result = limit.Result()
	case errors.Is(err, backend.ErrInvalid):
		o.Result = fsm.Result{Status: fsm.StatusInvalid}
	case errors.Is(err, backend.ErrUnsupported):
		o.Result = fsm.Result{Status: fsm.StatusLevel}
	default: // any error but ErrUnknown means that the command was not executed
		o.Result, o.Refusal = fsm.Result{}, lockdv1.Refusal_REFUSAL_UNAVAILABLE
	}
	return o
}

// Refused returns the outcome of a command that the node has refused without asking the machine.
func Refused(k fsm.Key, why lockdv1.Refusal) Outcome {
	return Outcome{Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: k, Pos: -1}, Refusal: why}
}

func overloadMessage(overload *backend.OverloadError) *lockdv1.Overload {
	ms := max(0, min(overload.RetryAfter.Milliseconds(), 1<<31-1))
	return &lockdv1.Overload{What: overload.What, RetryAfterMs: uint32(ms)}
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
	case errors.Is(err, backend.ErrTooLate):
		code = codes.OutOfRange
	case errors.Is(err, backend.ErrSessionGone):
		code = codes.NotFound
	case errors.Is(err, backend.ErrForbidden):
		code = codes.PermissionDenied
	case errors.Is(err, backend.ErrDenied):
		code = codes.Unauthenticated
	case errors.Is(err, backend.ErrRefused):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}

// ErrorOf converts the gRPC error of a call to a lockapi error. It is ErrOverloaded if the node was
// overloaded, and ErrUnavailable if the call may succeed later or at another node.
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
		return kindError{backend.ErrTooLate, err}
	case codes.Unimplemented:
		return kindError{backend.ErrUnsupported, err}
	case codes.NotFound:
		return kindError{backend.ErrSessionGone, err}
	case codes.PermissionDenied:
		return kindError{backend.ErrForbidden, err}
	case codes.Unauthenticated:
		return kindError{backend.ErrDenied, err}
	case codes.FailedPrecondition:
		return kindError{backend.ErrRefused, err}
	case codes.Aborted:
		return kindError{backend.ErrUnknown, err}
	default:
		return kindError{backend.ErrUnavailable, err}
	}
}

// kindError adds a lockapi error to a gRPC error without changing its text.
type kindError struct{ kind, cause error }

func (e kindError) Error() string   { return status.Convert(e.cause).Message() }
func (e kindError) Unwrap() []error { return []error{e.kind, e.cause} }
