package session

import (
	"errors"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A retryPolicy says which rejections Session.do retries. Once a command might have taken effect,
// it is always retried.
type retryPolicy uint8

const (
	retryAlways      retryPolicy = iota + 1 // every rejection
	retryUnavailable                        // ErrUnavailable, which includes overload
	failFast                                // ErrUnavailable, except for overload
)

// A failedAttempt has all that decides what follows an attempt without a response.
type failedAttempt struct {
	op     api.Op
	policy retryPolicy
	err    error

	isCanceled bool // the command's context has ended
	sentBefore bool // an earlier attempt might have taken effect
	isShutOut  bool // see Session.deniedByPolicy
	isNewStore bool // the backend is an external store, in which this client has never had a session
}

// A retryVerdict is what follows a failed attempt.
type retryVerdict uint8

const (
	_ retryVerdict = iota
	verdictRetry
	verdictGiveUp
	verdictEndSession
)

// classify decides what follows a failed attempt.
func classify(a failedAttempt) retryVerdict {
	switch {
	case a.isCanceled:
		return verdictGiveUp
	case endsSessionError(a.err), a.isShutOut:
		return verdictEndSession
	case needsRightToName(a.op) && errors.Is(a.err, backend.ErrForbidden) && !errors.Is(a.err, backend.ErrUnknown):
		// An earlier attempt might have taken effect before the policy changed: the caller
		// withdraws it.
		return verdictGiveUp
	case a.op == api.OpOpen && a.isNewStore && a.isRejected():
		// The URL or the store's set-up is wrong. A client that has worked waits for a repair.
		return verdictGiveUp
	case errors.Is(a.err, caller.ErrGone):
		return verdictGiveUp
	case a.policy == failFast && !a.mightHaveEffect() && errors.Is(a.err, backend.ErrOverloaded):
		return verdictGiveUp // the command's own client decides whether to retry
	case a.policy == retryAlways, errors.Is(a.err, backend.ErrUnavailable), a.mightHaveEffect():
		return verdictRetry
	default:
		return verdictGiveUp
	}
}

// isRejected reports whether the service has definitely refused this attempt.
func (a failedAttempt) isRejected() bool {
	return !a.isCanceled && !errors.Is(a.err, backend.ErrUnavailable) && !errors.Is(a.err, backend.ErrUnknown)
}

// mightHaveEffect reports whether this attempt or an earlier one might have been executed.
func (a failedAttempt) mightHaveEffect() bool {
	return a.sentBefore || !errors.Is(a.err, backend.ErrUnavailable) && !a.isRejected()
}

// needsRightToName reports whether the policy can deny an op for its names, and not only for its
// session.
func needsRightToName(op api.Op) bool {
	return op == api.OpAcquire || op == api.OpDetach || op == api.OpFinish
}

// endsSessionError reports whether err means that the backend will accept no further command from
// the session.
func endsSessionError(err error) bool {
	return errors.Is(err, backend.ErrClosed) || errors.Is(err, backend.ErrSessionGone) ||
		errors.Is(err, backend.ErrBadSecret)
}
