package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// Deadlock detection. A request deadlocks if it waits, directly or through other waiters, for its
// own holder.
//
// The search assumes that a waiting holder keeps its grants, and that every other holder eventually
// releases them. It simulates which waiters are then granted: see deadlock_search.go.
//
// The new request is rejected if it is stuck in that simulation, but is granted in a second one in
// which its own holder releases everything. Exactly one request is therefore rejected per deadlock:
// the one that would close the cycle, before it is queued. Requests that merely wait behind a
// deadlock are not, and all earlier waiters can proceed.
//
// This is exact for exclusive and shared locks, upgrades, semaphores and multi-name requests. A
// request that needs only some of its names might get different ones than simulated, so the search
// assumes that it keeps none: it can miss such a deadlock, but never reports a false one. A timeout
// does not count as a way out, since a request that gives up has failed.
//
// A cycle that this search misses, or that closes later, is broken by the audit: see
// deadlock_audit.go. One that runs through the queue of a multi-name request usually fails no
// request (deadlock_pass.go), so it is left to the audit too.
//
// A holder is an owner in a session. A client can also acquire as another owner or in another
// session while it works under a grant. Command.Within lists such enclosing grants, which count as
// waiting until the acquire ends.

func (g *grant) ref() api.GrantRef { return api.GrantRef{Session: g.session, Grant: g.id} }

// A nestedWait indexes a waiter by one of its enclosing grants.
type nestedWait struct {
	api.GrantRef
	waiter *waiter
}

func nestedLess(a, b nestedWait) bool {
	switch {
	case a.Session != b.Session:
		return a.Session < b.Session
	case a.Grant != b.Grant:
		return a.Grant < b.Grant
	default:
		return a.waiter.turn < b.waiter.turn
	}
}

// deadlock reports whether queuing a request would close a cycle. Without Command.Detect, it finds
// only competing upgrades. cycle is nil if the budget ran out while tracing it.
func (s *State) deadlock(r *request, c *api.Command) (cycle []api.Link, closes bool) {
	if r.isConversion() {
		cycle = s.upgradeCycle(r, c.Specs)
		if cycle != nil {
			return cycle, true
		}
	}
	//fault:deadlock-rejects-resumer !s.isWithinResumed(r) -> true
	if c.Detect && !s.isWithinResumed(r) {
		return s.closesCycle(*r, c.Specs)
	}
	return nil, false
}

// isWithinResumed reports whether a request is nested in a grant whose locks its failure would not
// free. Rejecting it might leave the cycle to each redelivery, so the audit chooses the victim.
func (s *State) isWithinResumed(r *request) bool {
	return s.tickets.Len() > 0 && slices.ContainsFunc(r.within, func(ref api.GrantRef) bool {
		g := s.grant(ref.Session, ref.Grant)
		return g != nil && s.staysDetached(g)
	})
}

// refuseTry returns the result of a blocked request that does not wait. StatusBusy tells a client
// that another holder is doing the work, which is wrong if the request is nested in a hold of the
// same name: a job would be skipped because its own wrapper has the lock. Such a request gets the
// same result as if it waited. Other cycles do not count, since trying is the way to avoid them.
func (s *State) refuseTry(r *request, c *api.Command, blocked int) api.Result {
	if c.Detect && s.encloses(r.within, c.Specs) {
		if cycle, closes := s.closesCycle(*r, c.Specs); closes {
			return api.Deadlocked(cycle, blocked)
		}
	}
	return api.Refused(api.StatusBusy, blocked)
}

// encloses reports whether one of the grants holds one of the names. It reports false if it
// exceeds the search budget.
func (s *State) encloses(within []api.GrantRef, specs []api.LockSpec) bool {
	for _, ref := range within {
		if s.visitsLeft <= 0 {
			break
		}
		for _, g := range s.namesOf(ref.Session, ref.Grant) {
			s.visitsLeft--
			if hasName(specs, g.name) {
				return true
			}
		}
	}
	return false
}

func hasName(specs []api.LockSpec, name string) bool {
	return slices.ContainsFunc(specs, func(spec api.LockSpec) bool { return spec.Name == name })
}

// closesCycle reports whether queuing a request would close a cycle, and returns the cycle. It
// reports false if the search exceeds its budget, or if passing might break the cycle.
func (s *State) closesCycle(r request, specs []api.LockSpec) (cycle []api.Link, closes bool) {
	defer func() {
		if s.visitsLeft <= 0 && !closes {
			s.unchecked++
		}
	}()
	if s.visitsLeft <= 0 || s.isDuplicate(idempotencyKey{r.session, r.key}) || !s.mayCloseCycle(&r, specs) {
		return nil, false
	}
	w := &waiter{request: r, specs: specs, since: s.now}
	stuck := newDeadlockSearch(s, w, false)
	if granted, known := stuck.run(); granted || !known {
		return nil, false
	}
	if r.detect && stuck.wakePasser() { // if none passes, the audit rejects a request
		return nil, false
	}
	// The request would wait forever. If that remains so when its holder releases everything, the
	// cause is another deadlock. For a conversion, "everything" can include the grant being
	// converted, unless other waits keep it held.
	plain := *w
	plain.converts = 0
	asks := []*waiter{&plain}
	if r.isConversion() {
		asks = append(asks, w)
	}
	for _, as := range asks {
		free := newDeadlockSearch(s, as, true)
		if granted, known := free.run(); granted && known {
			return stuck.cycle(free), true
		}
	}
	return nil, false
}

// searched counts the holders and waiters that deadlock detection has visited in this entry.
type searched struct {
	all   int
	by    map[*identity]int // per identity; never iterated
	of    *identity         // of the current command
	limit int               // of the current command
}

// allowSearch sets a command's budget for deadlock detection. Each identity keeps its own share
// when one client exhausts the common budget, or other clients' requests would wait unchecked.
func (s *State) allowSearch(c *api.Command) {
	n := &s.searched
	n.limit = deadlockVisitsMax - n.all
	n.of = nil
	if c.Op == api.OpAcquire && c.Detect {
		if ss := s.session(c.Session); ss != nil {
			n.of = ss.identity
		}
		n.limit = max(n.limit, deadlockVisitsShare-n.by[n.of])
	}
	s.visitsLeft = n.limit
}

// countSearch charges the command for its visits.
func (s *State) countSearch() {
	if visited := s.searched.limit - s.visitsLeft; visited > 0 {
		s.searched.all += visited
		s.searched.by[s.searched.of] += visited
		s.steps += visited
	}
}

// Unchecked returns how many requests in the last entry were queued without a complete deadlock
// check, because the budget ran out.
func (s *State) Unchecked() uint64 { return s.unchecked }

// mayCloseCycle is a cheap filter: it reports whether any request might wait for what r's holder
// holds or is queued for. Usually none does.
func (s *State) mayCloseCycle(r *request, specs []api.LockSpec) bool {
	may, seen := false, 0
	s.waitsOf(&r.holder, func(*waiter) bool { may = true; return false })
	check := func(g *grant) {
		s.visitsLeft--
		may = may || s.lock(g.name).waiting > 0 || hasName(specs, g.name)
	}
	for g := range from(s.grants, &grant{session: r.session}) {
		seen++
		if may || g.session != r.session || seen > ownGrantsMax {
			may = may || g.session == r.session
			break
		}
		if g.kind == r.kind && g.owner == r.owner {
			check(g)
		}
	}
	for _, ref := range r.within {
		if may || s.visitsLeft <= 0 {
			break
		}
		for _, g := range s.namesOf(ref.Session, ref.Grant) {
			check(g)
		}
	}
	return may && s.visitsLeft > 0
}

// waitsOf visits a holder's waits, once per name, until visit returns false.
func (s *State) waitsOf(h *holder, visit func(*waiter) bool) {
	p := &s.probe.waits
	p.spec.Name = ""
	p.waiter.holder = *h
	p.waiter.turn = 0
	p.entry = queueEntry{waiter: &p.waiter, spec: &p.spec}
	ordered.AscendFrom(s.ownerQueues, &p.entry, func(e *queueEntry) bool {
		return e.waiter.holder == *h && visit(e.waiter)
	})
}

// limitNesting drops a new waiter's enclosing grants if their index is full, except for a grant
// that it converts. A deadlock might then go undetected.
func (s *State) limitNesting(r *request) {
	if s.nested.Len()+len(r.within) > WaitersMax {
		r.within = r.within[:min(r.converts, 1)]
	}
}

// nest indexes a waiter by its enclosing grants.
func (s *State) nest(w *waiter) {
	for _, ref := range w.within {
		s.nested.ReplaceOrInsert(nestedWait{ref, w})
	}
}

// waitsWithin visits the waits nested in a grant, until visit returns false.
func (s *State) waitsWithin(ref api.GrantRef, visit func(*waiter) bool) {
	if s.nested.Len() > 0 {
		ordered.AscendFrom(s.nested, nestedWait{ref, &waiter{}}, func(n nestedWait) bool {
			return n.GrantRef == ref && visit(n.waiter)
		})
	}
}
