package bridge

import (
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A ledger remembers which locks the client's grants have, so that a caller does not wait for its
// own lock on a backend without deadlock detection. It decides nothing else.
type ledger struct {
	mu       sync.Mutex // guards sessions and their accounts
	sessions map[api.SessionID]*account
}

// An account is one session's part of a ledger.
type account struct {
	self    api.Party
	proof   uint64
	pending map[api.Seq]claim // the acquires without a result
	grants  map[api.GrantID]claim
}

// A claim is what an acquire asks for.
type claim struct {
	seq   api.Seq
	owner string
	specs []api.LockSpec
}

// begin records an acquire, unless its enclosing grants keep it from being granted. It then returns
// that cycle.
func (l *ledger) begin(c *api.Command) []api.Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.sessions[c.Session]
	if a == nil {
		return nil
	}
	var held []api.LockSpec
	seen := map[api.GrantID]bool{}
	for _, ref := range c.Within {
		// The grant of an enclosing lockd run can have the same IDs, but not the proof.
		if ref.Session != c.Session || ref.Proof != a.proof || seen[ref.Grant] {
			continue
		}
		seen[ref.Grant] = true
		outer := a.grants[ref.Grant]
		held = backend.AppendBlocking(held, outer.specs, outer.owner == c.Owner)
	}
	cycle := backend.OwnCycle(a.self, held, c.Specs)
	if cycle == nil {
		a.pending[c.Seq] = claim{c.Seq, c.Owner, c.Specs}
	}
	return cycle
}

// record records a command's result.
func (l *ledger) record(c *api.Command, r *api.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.Op == api.OpOpen && r.Status == api.StatusOK && l.sessions[r.Session] == nil {
		l.sessions[r.Session] = &account{
			self: api.Party{Session: r.Session, Label: c.Label}, proof: backend.Ref(0, c.Secret, 0).Proof,
			pending: map[api.Seq]claim{}, grants: map[api.GrantID]claim{},
		}
	}
	switch a := l.sessions[c.Session]; {
	case a == nil:
	case c.Op == api.OpAcquire && r.Status != api.StatusQueued:
		a.finish(c.Seq, r)
	case c.Op == api.OpRelease:
		delete(a.grants, c.Grant)
	case c.Op == api.OpAbandon:
		a.abandon(c.Target)
	}
}

// recordEvent records an event. If that ends a wait, it returns the wait's locks.
func (l *ledger) recordEvent(o *api.Outcome) []api.LockSpec {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch a := l.sessions[o.Key.Session]; {
	case a == nil:
	case o.Kind == api.OutcomeGranted:
		return a.finish(o.Key.Seq, &o.Result)
	case o.Kind == api.OutcomeLoss:
		delete(a.grants, o.Result.Grant)
	case o.Kind == api.OutcomeEnded:
		delete(l.sessions, o.Key.Session)
	}
	return nil
}

// finish records an acquire's result, and returns its locks unless the result is a duplicate.
func (a *account) finish(seq api.Seq, r *api.Result) []api.LockSpec {
	wanted, ok := a.pending[seq]
	delete(a.pending, seq)
	if ok && r.Status == api.StatusOK {
		a.grants[r.Grant] = wanted
	}
	return wanted.specs
}

func (a *account) abandon(seq api.Seq) {
	if _, waits := a.pending[seq]; waits {
		delete(a.pending, seq)
		return
	}
	for id, granted := range a.grants {
		if granted.seq == seq {
			delete(a.grants, id)
		}
	}
}
