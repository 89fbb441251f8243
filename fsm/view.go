package fsm

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A View is an immutable snapshot of the state after one entry. Any goroutine may read it, even
// while Apply runs.
type View struct {
	content
	accounts quota.Accounts // usage per identity
	total    quota.Use      // usage of all identities
	space    *keyspace.View // nil if it is unused
}

// View returns a view of the current state in O(1). Later entries copy the objects that they
// modify.
func (s *State) View() *View { return s.ViewAt(s.now) }

// ViewAt is like View after an empty entry at now. Nothing must be due by then: see NextDeadline.
func (s *State) ViewAt(now api.Instant) *View {
	s.era++ // from now on, any existing object might be in a View
	v := &View{content: s.content}
	v.now = max(now, s.now)
	v.sessions = ordered.Clone(s.sessions)
	v.locks = ordered.Clone(s.locks)
	v.grants = ordered.Clone(s.grants)
	v.parked, v.queues = ordered.Clone(s.parked), ordered.Clone(s.queues)
	v.ownerQueues, v.nested = ordered.Clone(s.ownerQueues), ordered.Clone(s.nested)
	v.placeholders = ordered.Clone(s.placeholders)
	v.tombstonesByEnd = ordered.Clone(s.tombstonesByEnd)
	v.stored = ordered.Clone(s.stored)
	v.lines = ordered.Clone(s.lines)
	v.ended = ordered.Clone(s.ended)
	v.backlog = ordered.Clone(s.backlog)
	v.jobs = ordered.Clone(s.jobs)
	v.disconnections, v.listeners = ordered.Clone(s.disconnections), ordered.Clone(s.listeners)
	v.presenceUpdates = ordered.Clone(s.presenceUpdates)
	v.accounts, v.total = s.quotas.Accounts(), s.quotas.Totals()
	if !s.space.Unused() {
		v.space = s.space.View(keyspace.Revision(s.LastToken()), int64(v.now))
	}
	return v
}

// Peek returns a view that is valid only until the next Apply or Peek. It is cheaper than View,
// which makes later entries copy what they modify.
func (s *State) Peek() *View { return s.peekAt(s.now) }

// PeekAt is like Peek with times relative to now, for readers that block Apply. It still includes
// whatever is due by then.
func (s *State) PeekAt(now api.Instant) BriefView { return BriefView{s.peekAt(now)} }

func (s *State) peekAt(now api.Instant) *View {
	s.peeked = View{content: s.content, accounts: s.quotas.Peek(), total: s.quotas.Totals()}
	s.peeked.now = max(now, s.now)
	if !s.space.Unused() {
		s.peekedSpace = s.space.Peek(keyspace.Revision(s.LastToken()), int64(s.peeked.now))
		s.peeked.space = &s.peekedSpace
	}
	return &s.peeked
}

// Keyspace returns the view's keyspace.
func (v *View) Keyspace() *keyspace.View {
	var keys keyspace.View
	if v.space != nil {
		keys = *v.space
	} else {
		keys = *keyspace.New().View(keyspace.Revision(v.LastToken()), int64(v.now))
	}
	keys.Recovering = v.recovery.graceEnd > v.now
	keys.Hides = func(name string) bool {
		l := v.lock(name)
		return l != nil && l.kind == api.KindLock && !l.shown
	}
	return &keys
}

// lock returns a name's lock, or nil if the name is idle.
func (v *View) lock(name string) *lock {
	l, _ := v.locks.Get(&lock{name: name})
	return l
}

// Lock returns the state of one name. If the name is idle, Kind is 0 and the lists are empty.
func (v *View) Lock(name string) api.LockView {
	l := v.show(name, api.ListedMax, math.MaxInt)
	l.WaitChain, l.Stored = v.WaitChain(name), v.storedOf(name)
	return l
}

// Locks returns a sorted page of up to limit names that begin with prefix and sort above after.
// more reports whether others follow. A page ends early at PageHoldsMax holders and waiters.
func (v *View) Locks(prefix, after string, limit int) (page []api.LockView, more bool) {
	const shortPage = 32
	listed, key := 0, new(session)
	for l := range from(v.locks, &lock{name: max(prefix, after)}) {
		switch {
		case l.name <= after && after != "":
			continue
		case !strings.HasPrefix(l.name, prefix):
			return page, false
		case len(page) >= limit || listed >= api.PageHoldsMax:
			return page, true
		}
		if len(page) == shortPage { // growing step by step would copy a long page five times
			page = slices.Grow(page, min(limit, api.PageHoldsMax)-shortPage)
		}
		shown := v.showLock(l, api.ListedMax, math.MaxInt, key)
		listed += len(shown.Holders) + len(shown.Waiters)
		page = append(page, shown)
	}
	return page, false
}

// show returns a name with at most listed holders and as many waiters. It counts at most counted
// grants per hold.
func (v *View) show(name string, listed, counted int) api.LockView {
	if l := v.lock(name); l != nil {
		return v.showLock(l, listed, counted, new(session))
	}
	return api.LockView{Name: name}
}

func (v *View) showLock(l *lock, listed, counted int, key *session) api.LockView {
	shown := api.LockView{
		Name: l.name, Kind: l.kind, Limit: l.limit, Holds: l.holds, Waits: l.waiting,
		Holders: v.holders(l, listed, counted, key), PermitsHeld: l.taken, OnlyLimits: l.onlyLimits(),
	}
	if l.waiting > 0 {
		shown.Waiters = v.waiters(l, listed, key)
		v.listFirstInLine(l, &shown)
	}
	return shown
}

// holders lists a lock's holds by holder and ID. It skips all but the first counted grants of each
// hold.
func (v *View) holders(l *lock, listed, counted int, key *session) []api.HolderView {
	all := slices.Grow([]api.HolderView(nil), min(int(l.holds), listed))
	var last, from *grant
	var label string
	var clientEnds api.Instant
	visit := func(g *grant) bool {
		again := last != nil && g.mode != api.Counted && sameHold(last, g) // another grant of the same hold
		if !again && len(all) == listed {
			return false
		}
		by := g.holder()
		if !again {
			label, clientEnds = v.client(&by, key)
		}
		ends := clientEnds
		if g.until != 0 {
			ends = min(ends, g.until)
		}
		if again {
			h := &all[len(all)-1]
			h.Count++
			showListener(h, v.listenerOf(g))
			h.Expires = max(h.Expires, ends.Sub(v.now))
			if int(h.Count) < counted {
				return true
			}
			from = &grant{session: g.session, kind: g.kind, owner: g.owner, id: math.MaxUint64} // skip the rest of the hold
			return false
		}
		shown := api.HolderView{
			Session: g.session, Label: label, Identity: g.identity.Title(), Owner: by.shown(), Mode: g.mode, Permits: g.permits,
			Count: 1, Token: g.token, Held: v.now.Sub(g.since), Expires: ends.Sub(v.now),
		}
		shown.ByValue = g.kind == holderValue
		if shown.ByValue {
			shown.Value, shown.Manual = g.owner, g.isManual()
		}
		showListener(&shown, v.listenerOf(g))
		all, last = append(all, shown), g
		return true
	}
	for l.holders.each(nil, visit); from != nil; {
		next := from
		from = nil
		l.holders.each(next, visit)
	}
	return all
}

func (v *View) waiters(l *lock, listed int, key *session) []api.WaiterView {
	all := make([]api.WaiterView, 0, min(int(l.waiting), listed))
	yielding := 0
	for e := range from(v.queues, firstOf(l.name)) {
		if e.spec.Name != l.name || len(all) == listed {
			break
		}
		shown := v.showWaiter(e, uint32(len(all))+1, key)
		shown.Skipped = v.isSkipped(l, e.waiter)
		shown.Reenters = !shown.Skipped && !v.lines.Has(e)
		if !shown.Skipped && yielding < yieldingMax && v.yields(l, e) { // as in State.firstInLine
			shown.Skipped = true
			yielding++
		}
		all = append(all, shown)
	}
	return all
}

// showWaiter returns a queue entry, without Skipped and Reenters.
func (v *View) showWaiter(e *queueEntry, position uint32, key *session) api.WaiterView {
	w := e.waiter
	label, _ := v.client(&w.holder, key)
	return api.WaiterView{
		Session: w.session, Label: label, Owner: w.shown(), Mode: e.spec.Mode, Permits: e.spec.Permits,
		Position: position, Waiting: v.now.Sub(w.since),
		Disconnected: v.disconnectionOf(w.sender) != nil, Within: sessionsOf(w.within),
	}
}

func sessionsOf(refs []api.GrantRef) (all []api.SessionID) {
	for _, ref := range refs {
		all = append(all, ref.Session)
	}
	return all
}

// client returns a holder's display label, and when its session or lease expires unless renewed.
// It overwrites key. A lookup's key escapes to the heap and is larger than a holder's view, so all
// lookups of one read share it.
func (v *View) client(h *holder, key *session) (label string, ends api.Instant) {
	if h.kind == holderKey {
		lease, ends := v.space.LeaseOf(h.owner)
		return etcdLabel(lease), api.Instant(ends)
	}
	key.id = h.session
	ss, open := v.sessions.Get(key)
	if !open {
		return v.endedLabel(h.session), v.now
	}
	if h.kind == holderNobody {
		return codec.MinHoldLabel, ss.deadline
	}
	return ss.label, ss.deadline
}

func etcdLabel(lease keyspace.LeaseID) string {
	if lease == 0 {
		return "etcd client"
	}
	return "etcd client, lease " + strconv.FormatInt(int64(lease), 16) // as etcdctl prints it
}

// showListener adds the listener, which can be nil, of one of the hold's grants.
func showListener(h *api.HolderView, n *listener) {
	if n != nil {
		h.Listens = true
		h.Recalled = h.Recalled || n.recalled
	}
}
