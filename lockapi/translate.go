package lockapi

import (
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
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

func publicMode(m api.Mode) Mode { return Mode(backend.ModeName(m)) }

func publicSpec(s api.LockSpec) LockSpec {
	return LockSpec{s.Name, publicMode(s.Mode), int(s.Permits), int(s.Limit)}
}

func publicHeld(h api.HeldView) HeldLock { return HeldLock{publicSpec(h.LockSpec), Token(h.Token)} }

func publicParty(id api.SessionID, label, owner string, m api.Mode) Party {
	owner, n := admin.OwnerOf(&api.HolderView{Session: id, Label: label, Owner: owner})
	return Party{Session: uint64(id), Label: label, Owner: owner, Who: n.Who, Why: n.Why(), Mode: publicMode(m)}
}

func publicDependency(l api.Link) Dependency {
	waiter := publicParty(l.Waiter.Session, l.Waiter.Label, l.Waiter.Owner, l.Mode)
	blocker := publicParty(l.Blocker.Session, l.Blocker.Label, l.Blocker.Owner, l.Has)
	return Dependency{l.Name, waiter, blocker, l.Waits}
}

func publicLock(v api.LockView) LockInfo {
	return LockInfo{
		Name: v.Name, Limit: int(v.Limit), HolderCount: int(v.Holds), WaiterCount: int(v.Waits),
		Holders: convertAll(v.Holders, publicHolder), Waiters: convertAll(v.Waiters, publicWaiter),
		Blocked: convertAll(v.WaitChain, publicDependency),
		Stored:  Stored{v.Stored.Value, Token(v.Stored.Token), time.Duration(v.Stored.Age)},
	}
}

func publicHolder(v api.HolderView) Holder {
	h := Holder{
		Party: publicParty(v.Session, v.Label, v.Owner, v.Mode), Identity: v.Identity,
		Permits: int(v.Permits), Count: int(v.Count), Token: Token(v.Token),
		Held: time.Duration(max(v.Held, 0)), Expires: math.MaxInt64, Wanted: v.Recalled,
	}
	if v.Ends() {
		h.Expires = time.Duration(v.Expires)
	}
	return h
}

func publicWaiter(v api.WaiterView) Waiter {
	party := publicParty(v.Session, v.Label, v.Owner, v.Mode)
	return Waiter{party, int(v.Permits), time.Duration(max(v.Waiting, 0)), v.Disconnected, v.Skipped}
}

func publicEvent(c api.Change) Event {
	e := Event{
		Index: uint64(c.Index), At: time.Duration(c.At), Kind: EventKind(c.Kind.String()), Name: c.Name,
		Party: publicParty(c.Session, c.Label, c.Owner, c.Mode), Permits: int(c.Permits),
		Grant: uint64(c.Grant), Token: Token(c.Token),
	}
	if c.Reason != 0 && c.Reason != api.StatusOK {
		e.Reason = c.Reason.String()
	}
	return e
}
