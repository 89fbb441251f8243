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
	v.presenceUpdates, v.tickets = ordered.Clone(s.presenceUpdates), ordered.Clone(s.tickets)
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

// api/availability.go tells readers whether a name is taken. What follows adds what only the state
// knows.

// listFirstInLine replaces the last of a truncated list of waiters with the first in line, if none
// of them is in line. Otherwise the name would appear to be available.
func (v *View) listFirstInLine(l *lock, shown *api.LockView) {
	if n := len(shown.Waiters); n == 0 || n == int(l.waiting) || shown.FirstInLine() != nil {
		return
	}
	yielding := 0
	for e := range from(v.lines, firstOf(l.name)) {
		if e.spec.Name != l.name {
			return
		}
		if yielding == yieldingMax || !v.yields(l, e) {
			shown.Waiters[len(shown.Waiters)-1] = v.showWaiter(e, l.waiting, new(session))
			return
		}
		yielding++
	}
}

// A Delay says what a waiter waits for.
type Delay struct {
	Waiter api.WaiterView
	// Holder is the first of the holders that leave no room for it. If that is nil, the waiter is
	// disconnected, or needs other names too.
	Holder *api.HolderView
	// Patient means that the request is like a campaign in an election: it is for this one mutex,
	// has no timeout, is not a job's run or a manual hold, and keeps no other lock held
	// (Command.Within, Command.Detect).
	Patient bool
}

// FirstDelay explains the first wait in a name's queue. It returns false if there is none.
func (b BriefView) FirstDelay(name string) (Delay, bool) {
	e, found := firstFrom(b.of.queues, firstOf(name))
	if !found || e.spec.Name != name {
		return Delay{}, false
	}
	d := Delay{Waiter: b.of.showWaiter(e, 1, new(session))}
	w := e.waiter
	d.Patient = len(w.specs) == 1 && e.spec.Kind == api.KindLock && e.spec.Mode == api.Exclusive &&
		w.deadline == 0 && !w.run.IsScheduled() && w.manual == nil && len(w.within) == 0 && !w.detect
	if l := b.of.lock(name); l.holds > 0 && !l.fits(e.spec.Mode, e.spec.Permits, e.spec.Limit) {
		d.Holder = &b.of.holders(l, 1, briefGrants, new(session))[0]
	}
	return d, true
}

// WaitChain explains what keeps a lock held: what one of its holders waits for, who holds that, and
// so on, up to a holder that is not waiting. It is empty if no holder is waiting.
func (v *View) WaitChain(name string) (links []api.Link) {
	l := v.lock(name)
	if l == nil {
		return nil
	}
	var at *waiter
	seenHolders := 0
	l.holders.each(nil, func(g *grant) bool {
		at = v.waitOf(g)
		seenHolders++
		return at == nil && seenHolders < waitChainHoldersMax
	})
	for seen := []*waiter(nil); at != nil && len(links) < api.LinksMax && !slices.Contains(seen, at); {
		seen = append(seen, at)
		link, next := v.reason(at)
		if link.Name == "" {
			break
		}
		links, at = append(links, link), next
	}
	return links
}

// waitOf returns a waiter that keeps a grant from being released, or nil.
func (c *content) waitOf(g *grant) (blocked *waiter) {
	h := g.holder()
	first := queueEntry{waiter: &waiter{request: request{holder: h}}, spec: &api.LockSpec{}}
	ordered.AscendFrom(c.ownerQueues, &first, func(e *queueEntry) bool {
		if e.waiter.holder == h {
			blocked = e.waiter
		}
		return false
	})
	if blocked == nil {
		ordered.AscendFrom(c.nested, nestedWait{g.ref(), &waiter{}}, func(n nestedWait) bool {
			if n.GrantRef == g.ref() {
				blocked = n.waiter
			}
			return false
		})
	}
	return blocked
}

// reason returns why a waiter is not granted: a holder of one of its names or, failing that, a
// waiter ahead of it. next is that party's own wait, or nil.
func (v *View) reason(w *waiter) (link api.Link, next *waiter) {
	for i := range w.specs {
		spec := &w.specs[i]
		l := v.lock(spec.Name)
		if l == nil || l.fits(spec.Mode, spec.Permits, spec.Limit) {
			continue
		}
		seen := 0
		l.holders.each(nil, func(g *grant) bool {
			seen++
			if seen > waitChainHoldersMax {
				return false
			}
			if g.holder() == w.holder && g.mode != api.Counted && spec.Mode != api.Counted {
				return true
			}
			link = api.Link{
				Name: spec.Name, Mode: spec.Mode, Waiter: v.party(w.holder), Blocker: v.party(g.holder()), Has: g.mode,
			}
			next = v.waitOf(g)
			return next == nil // prefer a holder that is waiting
		})
		if link.Name != "" {
			return link, next
		}
	}
	for i := range w.specs {
		name := w.specs[i].Name
		for e := range from(v.queues, firstOf(name)) {
			if e.spec.Name != name || !e.waiter.beforeIn(name, &w.request) {
				break
			}
			ahead := e.waiter
			return api.Link{
				Name: name, Mode: w.specs[i].Mode, Waiter: v.party(w.holder), Blocker: v.party(ahead.holder), Has: e.spec.Mode,
				Waits: true,
			}, ahead
		}
	}
	return api.Link{}, nil
}

// These views let operators see which client uses how much, and evict it.

// clientNamesMax is how many names a listing shows per session.
const clientNamesMax = 3

// Clients returns up to limit matching sessions with IDs above after, examining at most visits
// sessions. last is where to continue, or 0 if there are no more.
func (v *View) Clients(
	f api.ClientFilter, after api.SessionID, limit, visits int,
) (page []api.ClientView, last api.SessionID) {
	last = v.Sessions(after, visits, func(g api.SessionSummary) {
		if len(page) < limit && (f.Identity == "" || f.Identity == g.Identity) && strings.Contains(g.Label, f.Label) {
			page = append(page, api.ClientView{SessionSummary: g})
		}
	})
	if len(page) == limit {
		last = page[limit-1].ID
	}
	for i := range page {
		c := &page[i]
		ss, _ := v.sessions.Get(&session{id: c.ID})
		c.Age = v.now.Sub(ss.opened)
		for g := range from(v.grants, &grant{session: c.ID}) {
			if g.session != c.ID || len(c.HoldNames) == clientNamesMax {
				break
			}
			c.HoldNames = append(c.HoldNames, g.name)
		}
		for w := range from(v.parked, &waiter{request: request{sender: c.ID}}) {
			if w.sender != c.ID || len(c.WaitNames) == clientNamesMax {
				break
			}
			c.WaitNames = append(c.WaitNames, w.specs[0].Name)
		}
	}
	return page, last
}

// Identities returns up to limit identities whose names sort above after.
func (v *View) Identities(after string, limit int) (page []api.IdentityView) {
	for a := range from(v.accounts, &quota.Account{Identity: &identity{Name: after + "\x00"}}) {
		if len(page) == limit {
			break
		}
		shown := api.IdentityView{Name: a.Identity.Name}
		for _, q := range a.Quotas(&v.total) {
			shown.Quotas = append(shown.Quotas, api.Quota(q))
		}
		page = append(page, shown)
	}
	return page
}

// NearQuotas examines up to limit identities whose names sort above after, and calls visit for each
// quota that one has nearly used up. last is where to continue, or "" if there are no more.
func (b BriefView) NearQuotas(after string, limit int, visit func(identity string, q api.Quota)) (last string) {
	v := b.of
	// An identity can be near its quota only if it would also be with everyone's usage as its own.
	if all := (quota.Account{Use: v.total}); all.Near(&v.total) == nil {
		return ""
	}
	for a := range from(v.accounts, &quota.Account{Identity: &identity{Name: after + "\x00"}}) {
		for _, q := range a.Near(&v.total) {
			visit(a.Identity.Name, api.Quota(q))
		}
		limit--
		if limit == 0 {
			return a.Identity.Name
		}
	}
	return ""
}

// A SessionlessHold is a hold of a client without a session.
type SessionlessHold struct {
	Name  string
	Token api.Token
}

// SessionlessHolds calls visit for each of an identity's sessionless holds, until visit returns
// false.
func (v *View) SessionlessHolds(name string, visit func(SessionlessHold) bool) {
	for g := range from(v.grants, &grant{session: api.ReservedSession}) {
		if g.session != api.ReservedSession || g.identity.Title() == name && !visit(SessionlessHold{g.name, g.token}) {
			return
		}
	}
}

// A SessionlessWait identifies a sessionless client's wait by the acquire that a node sent for it.
type SessionlessWait struct {
	Session api.SessionID // of the node
	Seq     api.Seq
}

// SessionlessWaits calls visit for each of an identity's sessionless waits, until visit returns
// false.
func (v *View) SessionlessWaits(name string, visit func(SessionlessWait) bool) {
	for w := range from(v.parked, &waiter{}) {
		if w.session == api.ReservedSession && !w.isKeyspaceKey() && w.identity.Title() == name &&
			!visit(SessionlessWait{w.sender, w.seq}) {
			return
		}
	}
}
