package backend

import (
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
)

// The errors of this package. errors.Is finds the kind, errors.As the detail.
var (
	// ErrUnknown: the command may or may not have taken effect. Repeat exactly the same
	// command to find out; Client does so until its context ends.
	ErrUnknown = errors.New("outcome unknown: the command may or may not have taken effect")
	// ErrLost: the grant ended before Release (its session or MaxHold ran out, or an
	// operator released it). The next holder may have worked at the same time as you:
	// check the token at the resource.
	ErrLost = errors.New("lost: the grant ended before it was released; check the token at the resource")
	// ErrNotAcquired: the service has answered that somebody else holds the lock or
	// waits for it, and the acquire does not wait, or no longer. The lock is not held and
	// the queue is as before the call. If there is no answer, the error is another one: so
	// with this one you may rely on the holder to do the work.
	ErrNotAcquired = errors.New("not acquired: held by another client")
	// ErrDeadlock: the acquire would wait for ever, because others wait for what its own owner holds. The lock is not held, and the queue is as before the
	// call. Release what you hold, and begin again; better, let everybody acquire these locks in the same order. errors.As with *DeadlockError says who waits
	// for whom.
	ErrDeadlock = errors.New("deadlock: this would wait for ever; release what you hold, and begin again")
	// ErrNotHeld: there is no such grant, and nothing was changed.
	ErrNotHeld = errors.New("not held: there is no such grant (any more); nothing was changed")
	// ErrSessionGone: the session has ended, and with it all that it held. A Client opens
	// a new one for its next acquire.
	ErrSessionGone = errors.New("session gone: it expired, was closed, or an operator has ended it")
	// ErrFenced: another process has resumed this session (Client.Resume). All grants are
	// lost, and this process must stop.
	ErrFenced = errors.New("fenced: another process has taken over the session")
	// ErrDenied: the secret is not that of the session. For a command on behalf of another
	// session, it also means that there is no such session.
	ErrDenied = errors.New("denied: wrong secret for the session")
	// ErrForbidden: the policy of the cluster does not allow it to this client, or does not know the client.
	// Nothing was changed. Whoever runs the cluster can give the right, or a token. A session that may not be
	// renewed until it expires ends with this error, and so do the acquires that wait in it.
	ErrForbidden = errors.New("forbidden by the policy of the cluster")
	// ErrLimit: a limit would be exceeded. errors.As with *LimitError says which. Nothing
	// was changed.
	ErrLimit = errors.New("limit exceeded")
	// ErrInvalid: the request is malformed. Nothing was changed.
	ErrInvalid = errors.New("invalid request")
	// ErrConflict: the name is of another kind, its owner holds it in another mode, or the
	// semaphore has another limit. errors.As with *ConflictError says which. Nothing was
	// changed.
	ErrConflict = errors.New("conflicts with how the name is used now")
	// ErrUnsupported: the backend, or the cluster's feature level, does not support this.
	ErrUnsupported = errors.New("not supported here")
	// ErrUnavailable: the command was not sent, because no node with a leader was found
	// (or earlier commands of the client were not answered); or it was refused because of
	// overload (then it is ErrOverloaded, too). Or it had no effect, because the Redis server
	// that guards the name has not answered. Who holds the lock is unknown.
	ErrUnavailable = errors.New("unavailable: the command was not sent")
	// ErrRefused: the cluster does not allow this change of itself (Operator) now; the text says why, and what to do. Nothing was changed.
	ErrRefused = errors.New("refused")
	// ErrTooLate: the service does not have these events any more (Client.Watch). Read the locks, and watch from now on.
	ErrTooLate = errors.New("too late: these events are not kept any more; read the locks, and go on from now")
	// ErrClosed: the client or backend was closed.
	ErrClosed = errors.New("closed")
)

// A LimitError names the limit that a request would exceed.
type LimitError struct {
	Limit fsm.LimitID
	Value uint64 // what was asked for, with what there is already
	// Identity is whose quota was reached: the client's name in the policy, or its address. It is "" if the limit is not
	// shared, or if all clients together have reached it.
	Identity string
	Allowed  uint64 // what the identity may have now: as much as is free for all
}

func (e *LimitError) Error() string {
	if e.Identity == "" {
		return fmt.Sprintf("limit exceeded (%s); asked for %d", e.Limit, e.Value)
	}
	return fmt.Sprintf("quota of %s exceeded (%s): it may have %d now, as much as is free for all clients, and asked for %d; "+
		"release or close what it does not need: lockd sessions --identity %[1]s", e.Identity, e.Limit, e.Allowed, e.Value)
}

// Result is the result of which the error is ErrorOf.
func (e *LimitError) Result() fsm.Result {
	return fsm.Result{Status: fsm.StatusLimit, Limit: e.Limit, Value: e.Value, Count: uint32(e.Allowed), Body: e.Identity}
}

// Is makes a LimitError an ErrLimit.
func (e *LimitError) Is(target error) bool { return target == ErrLimit }

// ErrUnconfirmed is the ErrUnavailable of an acquire that waited for the key of a guarded name.
var ErrUnconfirmed error = unconfirmedError{}

// An unconfirmedError is the ErrUnavailable of an acquire that has waited for the key of a guarded name.
type unconfirmedError struct{}

func (unconfirmedError) Error() string {
	return "unavailable: the Redis server that also locks this name has not answered in time; the lock was not acquired, and who holds it is unknown"
}

func (unconfirmedError) Is(target error) bool { return target == ErrUnavailable }

// A lateError is the ErrUnavailable of a request that was not executed in time.
type lateError struct{}

func (lateError) Error() string {
	return "unavailable: the request came too late to be executed, because its node was stopped, cut off from the others or overloaded; nothing was done: send it again"
}

func (lateError) Is(target error) bool { return target == ErrUnavailable }

// ErrorOf is the error for a status of the machine. It is nil for StatusOK and
// StatusQueued.
func ErrorOf(r fsm.Result) error {
	switch r.Status {
	case fsm.StatusOK, fsm.StatusQueued:
		return nil
	case fsm.StatusBusy, fsm.StatusTimeout:
		return ErrNotAcquired
	case fsm.StatusDeadlock:
		links, _ := fsm.DecodeLinks(r.Body)
		return &DeadlockError{Circle: GivenOwners(links)}
	case fsm.StatusNotHeld:
		return ErrNotHeld
	case fsm.StatusMaxHold, fsm.StatusForced:
		return ErrLost
	case fsm.StatusSessionGone, fsm.StatusSeqReused:
		return ErrSessionGone
	case fsm.StatusFenced:
		return ErrFenced
	case fsm.StatusBadSecret, fsm.StatusNobody:
		return ErrDenied
	case fsm.StatusLimit:
		return &LimitError{Limit: r.Limit, Value: r.Value, Identity: r.Body, Allowed: uint64(r.Count)}
	case fsm.StatusInvalid:
		if r.Limit != 0 {
			return fmt.Errorf("%w (%s)", ErrInvalid, r.Limit)
		}
		return ErrInvalid
	case fsm.StatusKindConflict, fsm.StatusModeConflict:
		return &ConflictError{}
	case fsm.StatusLimitConflict:
		return &ConflictError{Kind: fsm.KindSemaphore, Limit: fsm.Permits(r.Value)}
	case fsm.StatusGuarded:
		return fmt.Errorf("%w: this name also excludes clients of Redis (--guard), so it can only be acquired exclusively, alone, and with lockapi or lockd run", ErrUnsupported)
	case fsm.StatusUnconfirmed:
		return unconfirmedError{}
	case fsm.StatusLate:
		return lateError{}
	case fsm.StatusLevel:
		if r.Value > 0 {
			return fmt.Errorf("%w: this needs feature level %d of the cluster: run `lockd upgrade finalize` once all nodes run this version", ErrUnsupported, r.Value)
		}
		return ErrUnsupported
	case fsm.StatusAbandoned, fsm.StatusOldSeq:
		return ErrUnknown
	default:
		return fmt.Errorf("%w: unknown status %d, probably from a newer version", ErrUnsupported, r.Status)
	}
}
