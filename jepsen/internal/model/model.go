// Package model defines the responses that a lock service is allowed to give. It is derived from
// docs/reference/conditions.md and is independent of lockd's implementation: it tracks holders, but
// has no queue and no log.
//
// One model covers every kind of lock. A mutex is a name that is acquired exclusively, a read-write
// lock is one that is also acquired shared, and a semaphore is one with permits. An acquire of
// several names is a single step, so no linearization can explain a partial grant.
package model

import (
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A hold is one lock of a grant.
type hold struct {
	want  history.LockSpec
	token uint64 // 0 if unknown
	after uint64 // for an unknown token: an exclusive lower bound
}

// A grant is the result of a successful acquire.
type grant struct {
	id      uint64 // 0 if unknown
	session uint64
	owner   string
	holds   []hold
	custody custody
}

func (g *grant) belongsTo(session uint64, owner string) bool {
	return g.session == session && g.owner == owner && !g.custody.parked
}

func (g *grant) includes(name string) bool {
	return slices.ContainsFunc(g.holds, func(h hold) bool { return h.want.Name == name })
}

// A State records the holders of all locks. It is immutable: each step returns a new State.
type State struct {
	grants    []grant        // in grant order
	ended     []uint64       // sessions that have ended, sorted
	abandoned []uint64       // grants that must no longer be issued, sorted
	detached  []detachedHold // sorted by name
	highest   highestTokens
}

// Rules are a service's guarantees beyond mutual exclusion.
type Rules struct {
	// TriesOnly means that no operation in the history waits. A try can then fail only because the
	// lock is held, never because a waiter is ahead of it.
	TriesOnly bool
	// TokensPerName means that the locks do not draw their tokens from one sequence: see series.
	TokensPerName bool
	// Tickets says which stages share a secret.
	Tickets history.Tickets
}

// Ignores reports whether o changes no state, and is allowed in every state.
func (r Rules) Ignores(o *history.Op) bool {
	switch {
	case !ReadOnly(o) || o.Status == history.OK:
		return false
	case o.Status == history.Unknown:
		return true
	case o.Resumes():
		return o.Code != history.Busy && o.Code != history.NotHeld
	case o.Kind == history.Acquire:
		return o.Code != history.Busy || !r.TriesOnly
	}
	return o.Code != history.NotHeld
}

// ReadOnly reports whether o changes no state.
func ReadOnly(o *history.Op) bool {
	return o.Kind == history.Inspect || o.Kind == history.Extend || o.Kind == history.Store ||
		o.Status == history.Fail && o.Code != history.Abandoned
}

// Step reports whether o's response is allowed in state s, and returns the next state. An operation
// with an unknown outcome takes effect if it can and is a no-op otherwise: if it never took effect,
// it can be ordered last.
func (r Rules) Step(s State, o *history.Op) (State, bool) {
	switch o.Kind {
	case history.Acquire:
		return r.acquire(s, o)
	case history.Release, history.Loss:
		return s.release(o)
	case history.Detach:
		return r.detach(s, o)
	case history.Lapse:
		return r.lapseParked(s.lapse(o.Stage), o), true
	case history.Finish:
		return r.finish(s, o)
	case history.Extend, history.Store:
		return s, s.extended(o)
	case history.Close, history.Ended:
		return s.end(o)
	case history.Inspect:
		return s, o.Status != history.OK || s.allowsView(o)
	default:
		return s, true
	}
}

func (r Rules) acquire(s State, o *history.Op) (State, bool) {
	next, available := r.give(s, o)
	admitted := available && !s.hasEnded(o.Session)
	if o.Code == history.Abandoned {
		if at, burnt := slices.BinarySearch(s.abandoned, o.Grant); burnt {
			s.abandoned = slices.Delete(slices.Clone(s.abandoned), at, at+1) // the acquire occurs only once
			return s, true
		}
		if !admitted {
			return s, true
		}
		return next, true
	}
	switch o.Status {
	case history.OK:
		return next, admitted
	case history.Unknown:
		if !admitted {
			return s, true
		}
		return next, true
	case history.Fail:
		// Handled below.
	}
	if o.Resumes() {
		return s, r.allowsRefusal(s, o)
	}
	if o.Code == history.Busy && r.TriesOnly {
		return s, !available
	}
	return s, true
}

// give returns s with o's locks granted, or false if their holders or tokens rule that out.
func (r Rules) give(s State, o *history.Op) (State, bool) {
	if o.Resumes() {
		if at := r.presented(s, o.Stage); at >= 0 {
			return r.resume(s, at, o)
		}
	}
	return r.grant(s, o, custody{})
}

// grant is give for a state in which the new grant replaces no other.
func (r Rules) grant(s State, o *history.Op, c custody) (State, bool) {
	g := grant{id: o.Grant, session: o.Session, owner: o.Owner, holds: make([]hold, len(o.Wants)), custody: c}
	next := s
	next.grants = slices.Clone(s.grants)
	depth := uint32(1)
	for i, want := range o.Wants {
		token := uint64(0)
		if o.Status == history.OK && len(o.Tokens) > 0 {
			token = o.Tokens[i]
		}
		series := r.seriesOf(want, len(o.Wants) > 1)
		own, n, ok := next.admits(o, &want, token)
		if !ok || g.isResumed() && n > 0 || !g.isResumed() && !s.letsPast(o, want.Name, n > 0) {
			return s, false
		}
		if n == 0 && token != 0 {
			if token <= next.highest.before(series) {
				return s, false // tokens must increase
			}
			next.highest = next.highest.with(series, token)
		}
		if n > 0 && token != 0 && own.token == 0 { // it was drawn earlier, perhaps for several locks
			next.highest = next.highest.with(r.seriesOf(want, true), token)
		}
		g.holds[i] = hold{want: want, token: token}
		if n > 0 && token == 0 {
			g.holds[i] = own
		}
		if n == 0 && token == 0 && want.Mode != history.Permits {
			g.holds[i].after = s.highest.before(series)
		}
		depth += n
	}
	if o.Status == history.OK && o.Count != 0 && len(o.Wants) == 1 && o.Wants[0].Mode != history.Permits &&
		o.Count != depth {
		return s, false
	}
	next.grants = append(next.grants, g)
	return next, true
}

// admits reports whether o's owner can acquire a lock now. n is the number of grants that the owner
// already has for the lock, and own is one of their holds. An unknown token is set to token.
func (s *State) admits(o *history.Op, want *history.LockSpec, token uint64) (own hold, n uint32, ok bool) {
	taken := uint64(want.Permits)
	for i := range s.grants {
		g := &s.grants[i]
		for j := range g.holds {
			h := &g.holds[j]
			if h.want.Name != want.Name {
				continue
			}
			mine := g.belongsTo(o.Session, o.Owner)
			switch {
			case h.want.Limit != want.Limit: // a different limit, or not a semaphore
				return hold{}, 0, false
			case want.Mode == history.Permits:
				taken += uint64(h.want.Permits)
			case mine && (h.want.Mode != want.Mode || g.isResumed()):
				return hold{}, 0, false
			case mine:
				if h.token != 0 && token != 0 && h.token != token {
					return hold{}, 0, false // one hold has one token
				}
				n++
				own = *h
			case want.Mode == history.Exclusive || h.want.Mode == history.Exclusive:
				return hold{}, 0, false
			}
		}
	}
	if want.Mode == history.Permits {
		return hold{}, 0, taken <= uint64(want.Limit)
	}
	if n > 0 && token != 0 && own.token == 0 && !s.learn(o, want.Name, token) {
		return hold{}, 0, false
	}
	return own, n, true
}

// learn sets the previously unknown token of the owner's holds on a lock. It returns false if the
// token predates the hold: b holds with an unknown token, reacquires, and receives a's old token.
func (s *State) learn(o *history.Op, name string, token uint64) bool {
	for i := range s.grants {
		g := &s.grants[i]
		if !g.belongsTo(o.Session, o.Owner) {
			continue
		}
		g.holds = slices.Clone(g.holds)
		for j := range g.holds {
			if g.holds[j].want.Name != name {
				continue
			}
			if token <= g.holds[j].after {
				return false
			}
			g.holds[j].token, g.holds[j].after = token, 0
		}
	}
	return true
}

// find returns the index of a grant, or -1 if it is not held.
func (s State) find(session, id uint64) int {
	return slices.IndexFunc(s.grants, func(g grant) bool {
		return g.id == id && g.session == session && !g.custody.parked
	})
}

func (s State) release(o *history.Op) (State, bool) {
	at := s.find(o.Session, o.Grant)
	switch {
	case o.Code == history.Abandoned:
		return s.abandon(o), true
	case o.Status == history.Fail:
		return s, o.Code != history.NotHeld || at < 0
	case at < 0:
		return s, o.Status == history.Unknown
	case o.Frees:
		for _, h := range s.grants[at].holds {
			s = s.withoutDetached(h.want.Name)
		}
		return s.without(at), true
	}
	return s.drop(at), true
}

// abandon revokes an abandoned acquire's grant, or prevents it from being issued later. An
// abandoned acquire consists of two operations in unknown order, the acquire and this one, which
// share a unique grant ID.
func (s State) abandon(o *history.Op) State {
	if at := s.find(o.Session, o.Grant); at >= 0 {
		return s.drop(at)
	}
	if o.Status == history.Unknown {
		return s // it can still be granted later; not recording it means fewer states
	}
	at, _ := slices.BinarySearch(s.abandoned, o.Grant)
	s.abandoned = slices.Insert(slices.Clone(s.abandoned), at, o.Grant)
	return s
}

func (s State) extended(o *history.Op) bool {
	switch {
	case o.Status == history.OK:
		return s.find(o.Session, o.Grant) >= 0
	case o.Status == history.Fail && o.Code == history.NotHeld:
		return s.find(o.Session, o.Grant) < 0
	}
	return true
}

// end ends a session, which ends its grants and bars it from further grants.
func (s State) end(o *history.Op) (State, bool) {
	if o.Status == history.Fail || s.hasEnded(o.Session) {
		return s, o.Status != history.OK || o.Kind == history.Ended
	}
	for at := len(s.grants) - 1; at >= 0; at-- {
		if g := &s.grants[at]; g.session == o.Session && !g.custody.parked {
			s = s.drop(at)
		}
	}
	at, _ := slices.BinarySearch(s.ended, o.Session)
	s.ended = slices.Insert(slices.Clone(s.ended), at, o.Session)
	return s, true
}

func (s State) hasEnded(session uint64) bool {
	_, found := slices.BinarySearch(s.ended, session)
	return found
}

// Forget returns s without the knowledge that a session has ended, which only that session's
// acquires and closes depend on.
func (s State) Forget(session uint64) State {
	s.ended = slices.DeleteFunc(slices.Clone(s.ended), func(ended uint64) bool { return ended == session })
	return s
}
