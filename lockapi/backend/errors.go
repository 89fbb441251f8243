package backend

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

// The errors of backends. lockapi exports those that an application can get, and documents what it
// should do about each.
var (
	// ErrUnknown: the command might or might not have taken effect. Retry it unchanged to find out.
	ErrUnknown = errors.New("outcome unknown: the command might or might not have taken effect")
	// ErrLost: the grant ended or was interrupted before it was released.
	ErrLost = errors.New("lost: the lock might have had another holder; check the token at the resource")
	// ErrNotAcquired: the service responded that another owner holds the lock or waits for it.
	// That owner can belong to the same client. Never use it for a missing response.
	ErrNotAcquired = errors.New("not acquired: the lock is held, or an earlier request waits for it")
	// ErrDeadlock: the acquire would complete a cycle of waits. See DeadlockError.
	ErrDeadlock = errors.New("deadlock: this acquire would wait forever; release your locks and start over")
	// ErrNotDue: a scheduled job's tick has nothing to do. See TickError.
	ErrNotDue = errors.New("not due: the job has nothing to do now")
	// ErrNotRun: a slot has not succeeded, and the tick cannot run it. See TickError.
	ErrNotRun = errors.New("not run: the slot has not succeeded, and cannot start now")
	// ErrNotHeld: there is no such grant.
	ErrNotHeld = errors.New("not held: no such grant; nothing was changed")
	// ErrHoldEnded: the ticket is no longer valid.
	ErrHoldEnded = errors.New("hold ended: the ticket's lock was freed, discarded, revoked or handed on, or its max " +
		"hold expired; that does not prove that the work was done")
	// ErrSessionGone: the session has ended, and its grants with it.
	ErrSessionGone = errors.New("session gone: it expired, was closed, or was ended by an operator")
	// ErrBadSecret: the session's secret is wrong. A secret is bound to an identity, so this is
	// also the result if the client's identity has changed. For a command on behalf of another
	// session, it can also mean that the session does not exist.
	ErrBadSecret = errors.New("denied: the session was opened under another identity, as before a change of " +
		"the access policy, or this is the wrong secret")
	// ErrForbidden: the access policy denies the request or does not know the client.
	ErrForbidden = errors.New("forbidden by the cluster's access policy")
	// ErrLimit: a limit or a quota would be exceeded. See LimitError.
	ErrLimit = errors.New("limit exceeded")
	// ErrInvalid: the request is malformed.
	ErrInvalid = errors.New("invalid request")
	// ErrConflict: the name is in use in an incompatible way. See ConflictError.
	ErrConflict = errors.New("conflicts with the name's current use")
	// ErrUnsupported: the backend, or the cluster's feature level, lacks the feature.
	ErrUnsupported = errors.New("not supported here")
	// ErrUnavailable: the command had no effect, and can be sent again.
	ErrUnavailable = errors.New("unavailable: the command was not sent")
	// ErrRefused: the cluster rejects an operator's change for now. The message says why, and what
	// to do. Nothing changed.
	ErrRefused = errors.New("refused")
	// ErrCompacted: the events that a watch needs have been discarded.
	ErrCompacted = errors.New("compacted: these events were discarded; read the locks again and watch from now on")
	// ErrClosed: the client or backend was closed.
	ErrClosed = errors.New("closed")
)

// A LimitError names the limit that a request would exceed.
type LimitError struct {
	Limit api.LimitID
	Value uint64 // the total that the request would have reached
	// Identity is whose quota is exhausted: the client's name in the policy, or its address. It is
	// empty if the limit is not per client, or if all clients together have reached it.
	Identity string
	Allowed  uint64 // the identity's current quota, which shrinks as other identities use more
}

func (e *LimitError) Error() string {
	if e.Identity == "" {
		return fmt.Sprintf("limit exceeded (%s); asked for %d", e.Limit, e.Value)
	}
	remedy := "release or close what it does not need: lockd sessions --identity " + usertext.Word(e.Identity)
	if e.Limit == api.LimitJobs {
		remedy = "retire jobs with lockd jobs forget"
	}
	if e.Limit == api.LimitQueueShare || e.Limit == api.LimitWaiters {
		remedy = "start fewer acquires at a time"
	}
	return fmt.Sprintf("quota of %s exceeded (%s): it may have %d now, and asked for %d; %s",
		usertext.Line(e.Identity), e.Limit, e.Allowed, e.Value, remedy)
}

// Result returns the result for which ErrorOf returns e.
func (e *LimitError) Result() api.Result {
	return api.OverQuota(e.Limit, e.Value, api.Allowance{Identity: e.Identity, Allowed: uint32(e.Allowed)})
}

// Is matches ErrLimit.
func (e *LimitError) Is(target error) bool { return target == ErrLimit }

// A lateError is the ErrUnavailable of a request that expired before it was executed.
// An external store gives its own reason.
type lateError struct{ reason string }

func (e lateError) Error() string {
	if e.reason != "" {
		return "unavailable: " + e.reason
	}
	return "unavailable: the request expired before it was executed, because its node was paused, partitioned or " +
		"overloaded; nothing was done: retry it"
}

func (lateError) Is(target error) bool { return target == ErrUnavailable }

// ErrorOf returns the error for a result's status, or nil for StatusOK and StatusQueued.
func ErrorOf(r api.Result) error {
	switch r.Status {
	case api.StatusOK, api.StatusQueued:
		return nil
	case api.StatusBusy, api.StatusTimeout:
		return tickErrorOr(ErrNotAcquired, &r)
	case api.StatusDeadlock:
		links, _ := r.Cycle()
		return &DeadlockError{Cycle: ShownLinks(links), StaysDetached: r.StaysDetached()}
	case api.StatusNotDue:
		return tickErrorOr(ErrNotDue, &r)
	case api.StatusBadTick:
		return tickErrorOr(ErrInvalid, &r)
	case api.StatusNotHeld:
		return ErrNotHeld
	case api.StatusMaxHold, api.StatusForced, api.StatusEnding:
		return ErrLost
	case api.StatusSessionGone, api.StatusSeqReused:
		return ErrSessionGone
	case api.StatusBadSecret, api.StatusBadBeneficiary:
		return ErrBadSecret
	case api.StatusLimit:
		quota := r.Allowance()
		return &LimitError{Limit: r.Limit, Value: r.Requested(), Identity: quota.Identity, Allowed: uint64(quota.Allowed)}
	case api.StatusInvalid:
		if r.Limit != 0 {
			return fmt.Errorf("%w (%s)", ErrInvalid, r.Limit)
		}
		return ErrInvalid
	case api.StatusKindConflict, api.StatusModeConflict:
		return &ConflictError{}
	case api.StatusLimitConflict:
		return &ConflictError{Kind: api.KindSemaphore, Limit: r.SemaphoreLimit()}
	case api.StatusLate:
		return lateError{r.Advice()}
	case api.StatusLevel:
		if r.RequiredLevel() > 0 {
			return fmt.Errorf("%w: this needs feature level %d: %s", ErrUnsupported, r.RequiredLevel(),
				cmp.Or(r.Advice(), "run `lockd upgrade finalize` once all nodes run this version"))
		}
		if r.Advice() != "" {
			return fmt.Errorf("%w: %s", ErrUnsupported, r.Advice())
		}
		return ErrUnsupported
	case api.StatusAbandoned, api.StatusOldSeq:
		return ErrUnknown
	default:
		return fmt.Errorf("%w: unknown status %d; the node is probably newer than this client",
			ErrUnsupported, r.Status)
	}
}
