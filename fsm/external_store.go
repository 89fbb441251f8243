package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A state machine can shadow an external store that decides who holds what, as in lockapi/redis and
// lockapi/etcd. Such a state is not replicated and has no snapshots, so it need not equal another.
// The exported methods in this file are only for it, between entries. With them, users see the
// store's IDs and tokens, which are unique across processes.

// NewForExternalStore returns a state that shadows an external store. Unlike other states:
//
//   - It rejects a command with StatusLevel unless the command FitsExternalStore.
//   - A semaphore has one limit at a time, as in the store.
//   - A session that reuses a seq ends immediately. A copy of the process has a state of its own,
//     so no copy relies on this one's grants.
func NewForExternalStore() *State {
	s := New()
	s.externalStore = true
	return s
}

// A numbering holds the tokens that the external store has issued for the next holds.
type numbering struct {
	others      api.SessionID // the session that stands for other processes; its holds get no tokens
	next        []api.Token
	floors      map[string]api.Token
	provisional api.Token // how many provisional tokens have been assigned
}

// TokenProvisional is the first of the tokens that stand in for ones that the external store has
// yet to issue. See UseTokens.
const TokenProvisional api.Token = 1 << 63

// UseTokens assigns these tokens to the next new holds, in order. If none is left above a name's
// floor, its hold gets a provisional token, which the caller must replace before a client sees it.
// The session others stands for other processes, and its holds get none.
func (s *State) UseTokens(next []api.Token, others api.SessionID) {
	if s.numbering == nil {
		s.numbering = &numbering{floors: make(map[string]api.Token)}
	}
	s.numbering.next, s.numbering.others = slices.Clone(next), others
}

// RaiseTokenFloor makes each new hold of a name get a token above floor and above the previous
// hold's, in whatever order the tokens arrive. UseTokens must have been called.
func (s *State) RaiseTokenFloor(name string, floor api.Token) {
	n := s.numbering
	n.floors[name] = max(n.floors[name], floor)
}

// ForgetTokenFloor undoes RaiseTokenFloor for a name that is no longer in use.
func (s *State) ForgetTokenFloor(name string) { delete(s.numbering.floors, name) }

// NextSession makes id the ID of the next session to be opened.
func (s *State) NextSession(id api.SessionID) { s.lastSession = id - 1 }

// take returns the store's token for a session's new hold.
func (n *numbering) take(of api.SessionID, name string) api.Token {
	if of == n.others {
		return 0
	}
	floor, tracked := n.floors[name]
	i := slices.IndexFunc(n.next, func(t api.Token) bool { return t > floor })
	if i < 0 {
		n.provisional++
		return TokenProvisional + n.provisional - 1
	}
	t := n.next[i]
	n.next = slices.Delete(n.next, i, i+1)
	if tracked {
		n.floors[name] = t
	}
	return t
}

// Lose makes the next entry end a grant, as if its MaxHold had expired.
func (s *State) Lose(id api.SessionID, grant api.GrantID) {
	if g := s.grant(id, grant); g != nil {
		s.moveEnd(g, max(s.now, 1))
	}
}

// KeepAlive renews a session as of now, without an entry or a response.
func (s *State) KeepAlive(id api.SessionID, now api.Instant) {
	if ss := s.session(id); ss != nil {
		s.own(ss).deadline = max(ss.deadline, now.Add(ss.ttl))
	}
}

// Executes reports whether a session's command would be executed now. It would not if it has been
// executed or abandoned, if its client is done with it, or if its session has ended.
func (s *State) Executes(c *api.Command) bool {
	ss := s.session(c.Session)
	if ss == nil || ss.fenced {
		return false
	}
	_, found := s.known(ss, c.Seq)
	return !found && !ss.isSettled(c.Seq)
}

// Admits reports whether an acquire sent now would be granted immediately, ignoring quotas.
func (s *State) Admits(c *api.Command) bool {
	r := request{holder: holder{session: c.Session, owner: c.Owner}, turn: turnLast}
	for i := range c.Specs {
		if admitted, refusal := s.checkSpec(&r, &c.Specs[i]); !admitted || refusal.Status != 0 {
			return false
		}
	}
	return true
}

// In an external store, no request can pass a waiter for several names (deadlock_pass.go). That
// waiter stands aside in some of its queues instead, and later rejoins them at their ends. These
// methods identify a waiter by its acquire.

// turnAside is added to the turn of a waiter that stands aside, which sorts it behind all others.
const turnAside api.WaiterID = 1 << 63

// beforeIn is like before, for one name's queue.
func (r *request) beforeIn(name string, o *request) bool {
	if r.moved == nil && o.moved == nil {
		return r.before(o)
	}
	return cmp.Or(r.moved[name], r.turn) < cmp.Or(o.moved[name], o.turn) // there are no conversions
}

// isAside reports whether a waiter stands aside in any queue.
func (w *waiter) isAside() bool {
	for i := 0; w.moved != nil && i < len(w.specs); i++ {
		if w.moved[w.specs[i].Name] > turnAside {
			return true
		}
	}
	return false
}

// IsWaiting reports whether an acquire is waiting.
func (s *State) IsWaiting(c *api.Command) bool { return s.waiter(c.Session, c.Seq) != nil }

// Lacks reports whether a name keeps a waiting acquire from being granted.
func (s *State) Lacks(c *api.Command, name string) bool {
	w := s.waiter(c.Session, c.Seq)
	admitted, _ := s.checkSpec(&w.request, &w.specs[w.indexOf(name)])
	return !admitted
}

// StepAside takes a waiting acquire out of a name's line. It is not granted until it has rejoined.
// The next entry grants the waiters that it has blocked.
func (s *State) StepAside(c *api.Command, name string) {
	w := s.waiter(c.Session, c.Seq)
	s.moveTurn(w, name, turnAside+w.turn)
}

// Rejoin undoes StepAside, but at the end of the queue. The next entry might grant the acquire.
func (s *State) Rejoin(c *api.Command, name string) {
	s.lastWaiter++
	s.moveTurn(s.waiter(c.Session, c.Seq), name, s.lastWaiter)
}

// moveTurn gives a waiter another turn in one queue. It replaces the waiter, which views share.
func (s *State) moveTurn(old *waiter, name string, turn api.WaiterID) {
	s.dequeue(old)
	w := *old
	w.moved = make(map[string]api.WaiterID, len(w.specs))
	maps.Copy(w.moved, old.moved)
	w.moved[name] = turn
	s.enqueue(&w)
	s.wakeQueue(name)
}
