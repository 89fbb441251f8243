package lockapi

import (
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// This file translates the state machine's types into the API's, so that the state machine
// can change without breaking applications.

func convertAll[From, To any](from []From, convert func(From) To) []To {
	to := slices.Grow([]To(nil), len(from))
	for i := range from {
		to = append(to, convert(from[i]))
	}
	return to
}

func publicMode(m fsm.Mode) Mode { return Mode(backend.ModeName(m)) }

func publicSpec(s fsm.LockSpec) LockSpec {
	if s.Kind == fsm.KindPrefix {
		return Prefix(s.Name)
	}
	return LockSpec{s.Name, publicMode(s.Mode), int(s.Permits), int(s.Limit)}
}

func publicHeld(h fsm.HeldView) HeldLock { return HeldLock{publicSpec(h.LockSpec), Token(h.Token)} }

func publicParty(id fsm.SessionID, label, owner string, m fsm.Mode) Party {
	return Party{uint64(id), label, backend.GivenOwner(owner), publicMode(m)}
}

func publicDependency(l fsm.Link) Dependency {
	waiter := publicParty(l.Waiter.Session, l.Waiter.Label, l.Waiter.Owner, l.Mode)
	blocker := publicParty(l.Blocker.Session, l.Blocker.Label, l.Blocker.Owner, l.Has)
	return Dependency{l.Name, waiter, blocker, l.Waits}
}

func publicLock(v fsm.LockView) LockInfo {
	return LockInfo{
		Name: v.Name, Limit: int(v.Limit), HolderCount: int(v.Holds), WaiterCount: int(v.Waits),
		Holders: convertAll(v.Holders, publicHolder), Waiters: convertAll(v.Waiters, publicWaiter),
		Blocked:  convertAll(v.WaitChain, publicDependency),
		IsPrefix: v.Kind == fsm.KindPrefix, Overlaps: convertAll(v.Overlaps, publicLock),
		Stored: Stored{v.Stored.Value, Token(v.Stored.Token), time.Duration(v.Stored.Age)},
	}
}

func publicHolder(v fsm.HolderView) Holder {
	h := Holder{
		Party: publicParty(v.Session, v.Label, v.Owner, v.Mode), Identity: v.Identity,
		Permits: int(v.Permits), Count: int(v.Count), Token: Token(v.Token),
		Held: time.Duration(v.Held), Expires: math.MaxInt64, Cached: v.Cached, Wanted: v.Recalled,
	}
	if v.Ends() {
		h.Expires = time.Duration(v.Expires)
	}
	return h
}

func publicWaiter(v fsm.WaiterView) Waiter {
	party := publicParty(v.Session, v.Label, v.Owner, v.Mode)
	return Waiter{party, int(v.Permits), time.Duration(v.Waiting), v.Disconnected, v.Skipped}
}

func publicEvent(c fsm.Change) Event {
	e := Event{
		Index: uint64(c.Index), At: time.Duration(c.At), Kind: EventKind(c.Kind.String()), Name: c.Name,
		Party: publicParty(c.Session, c.Label, c.Owner, c.Mode), Permits: int(c.Permits),
		Grant: uint64(c.Grant), Token: Token(c.Token),
	}
	if c.Reason != 0 && c.Reason != fsm.StatusOK {
		e.Reason = c.Reason.String()
	}
	return e
}
