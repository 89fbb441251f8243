package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// named returns the entry of one name in the grant, or nil.
func (g *modelGrant) named(name string) *grantedName {
	for i := range g.names {
		if g.names[i].Name == name {
			return &g.names[i]
		}
	}
	return nil
}

// holders returns the grants of a name.
func (m *model) holders(name string) []*modelGrant {
	var all []*modelGrant
	for _, g := range m.grants {
		if g.named(name) != nil {
			all = append(all, g)
		}
	}
	return all
}

// hold returns the grants of one owner on a lock. For a semaphore there are none, since
// its grants cannot be re-entered.
func (m *model) hold(name string, id api.SessionID, owner string) []*modelGrant {
	return slices.DeleteFunc(m.holders(name), func(g *modelGrant) bool {
		return g.session != id || g.owner != owner || g.named(name).Kind == api.KindSemaphore
	})
}

// queue returns a name's waiters, conversions first.
func (m *model) queue(name string) []*modelWaiter {
	var converters, others []*modelWaiter
	for _, w := range m.waiters {
		switch {
		case w.want(name) == nil:
		case w.converts != 0:
			converters = append(converters, w)
		default:
			others = append(others, w)
		}
	}
	return append(converters, others...)
}

func (w *modelWaiter) want(name string) *api.LockSpec {
	for i := range w.wants {
		if w.wants[i].Name == name {
			return &w.wants[i]
		}
	}
	return nil
}

// declaration returns a spec with which a name is in use, preferably one for permits, or nil if the
// name is idle.
func (m *model) declaration(name string) *api.LockSpec {
	var all []*api.LockSpec
	for _, g := range m.holders(name) {
		all = append(all, &g.named(name).LockSpec)
	}
	for _, w := range m.queue(name) {
		all = append(all, w.want(name))
	}
	if len(all) == 0 {
		return nil
	}
	return all[max(0, slices.IndexFunc(all, func(w *api.LockSpec) bool { return w.Mode == api.Counted }))]
}

// compatible reports whether w can be held together with what is held: shared with shared,
// exclusive with nothing, permits up to the smallest limit.
func (m *model) compatible(w *api.LockSpec) bool { return compatibleWith(w, m.holders(w.Name)) }

func compatibleWith(w *api.LockSpec, holders []*modelGrant) bool {
	taken := w.Permits
	limit := w.Limit
	limits := map[api.Permits]bool{w.Limit: true}
	for _, g := range holders {
		n := g.named(w.Name)
		if w.Mode == api.Exclusive || w.Mode != n.Mode {
			return false
		}
		taken = taken + n.Permits
		limit = min(limit, n.Limit)
		limits[n.Limit] = true
	}
	return taken <= limit && len(limits) <= LimitsMax
}

// canReenter reports whether the owner holds the name in the wanted mode, and gets another grant.
func (m *model) canReenter(id api.SessionID, owner string, w *api.LockSpec) bool {
	own := m.hold(w.Name, id, owner)
	return len(own) > 0 && own[0].named(w.Name).Mode == w.Mode && len(own) < api.ReentryMax
}

// isInLine reports whether a waiter blocks later requests for a name.
func (m *model) isInLine(w *modelWaiter, name string) bool {
	return !m.canReenter(w.session, w.owner, w.want(name)) && !m.isSkipped(w, w.want(name))
}

// canGrant reports whether one name can be granted to an owner with this turn: either as a
// re-entry, or if w is compatible and first in line. Earlier waiters that can re-enter the name do
// not count, since they wait only for another one.
func (m *model) canGrant(id api.SessionID, owner string, w *api.LockSpec, turn api.WaiterID) bool {
	if len(m.hold(w.Name, id, owner)) > 0 {
		return m.canReenter(id, owner, w)
	}
	for _, ahead := range m.queue(w.Name) {
		if (ahead.turn < turn || ahead.converts != 0) && m.isInLine(ahead, w.Name) {
			return false
		}
	}
	return m.compatible(w)
}

// canGrantEnough reports whether as many names of a waiter can be granted as it needs.
func (m *model) canGrantEnough(w *modelWaiter) bool {
	return !m.sessions[w.sender].disconnected && len(m.available(w)) >= w.needs()
}

// available returns the indexes of a waiter's names that can be granted.
func (m *model) available(w *modelWaiter) (places []int) {
	for i := range w.wants {
		if !m.mayQueue(&w.wants[i]) {
			continue
		}
		if w.converts != 0 && m.canConvert(w, &w.wants[i]) ||
			w.converts == 0 && m.canGrant(w.session, w.owner, &w.wants[i], w.turn) {
			places = append(places, i)
		}
	}
	return places
}

func (w *modelWaiter) needs() int {
	if w.need == 0 {
		return len(w.wants)
	}
	return int(w.need)
}

func (m *model) acquire(ss *modelSession, to api.SessionID, c *api.Command, content string) api.Result {
	if c.Behalf != api.BehalfSelf {
		if r, found := m.grantedBefore(to, c.Nonce, c.Proof, c.Specs, c.Need); found {
			return r
		}
	}
	w := &modelWaiter{
		sender: ss.id, seq: c.Seq, content: content, session: to, owner: c.Owner, key: c.Nonce, proof: c.Proof,
		turn:  m.lastWaiter + 1,
		wants: slices.Clone(c.Specs), need: c.Need, converts: c.Converts, maxHold: c.MaxHold, minHold: c.MinHold,
		since: m.now,
	}
	if r := m.never(w); r.Status != 0 {
		return r
	}
	blocked, free := 0, m.available(w)
	for i := 0; len(free) < w.needs() && blocked == 0; i++ {
		if !slices.Contains(free, i) {
			blocked = i + 1
		}
	}
	switch {
	case blocked > 0 && c.Wait == 0:
		return api.Refused(api.StatusBusy, blocked-1)
	case blocked > 0 && m.opposed(w):
		return api.Refused(api.StatusDeadlock, blocked-1)
	}
	if blocked == 0 {
		r := m.grantAll(w)
		m.completeDuplicates(w)
		return r
	}
	m.lastWaiter = w.turn
	if c.Wait > 0 {
		w.deadline = m.now + api.Instant(c.Wait)
	}
	m.waiters = append(m.waiters, w)
	return api.Queued(m.place(w))
}

// grantedBefore finds the grant of an earlier acquire with this key.
func (m *model) grantedBefore(
	to api.SessionID, key api.Nonce, proof uint64, wants []api.LockSpec, need uint32,
) (api.Result, bool) {
	for _, g := range m.grants {
		if g.session != to || g.key != key || key == (api.Nonce{}) || g.byValue() {
			continue
		}
		var names []grantedName
		which := api.SpecSet(0)
		for i, w := range wants {
			if n := g.named(w.Name); n != nil && n.Mode == w.Mode && n.Permits == w.Permits {
				names = append(names, *n)
				which |= 1 << i
			}
		}
		if need == 0 {
			need, which = uint32(len(wants)), 0
		}
		if len(names) != int(need) || len(names) != len(g.names) || g.proof != proof {
			return api.Result{Status: api.StatusInvalid}, true
		}
		r := api.Result{
			Status: api.StatusOK, Grant: g.id, Session: to, Until: g.until, Count: 1,
			Token: names[0].token, Rest: tokensOf(names[1:]),
		}
		r.Include(which)
		return r, true
	}
	return api.Result{}, false
}

// grantAll grants the names of w, as many as it needs. A re-entered hold keeps its token; a new
// hold gets a new one.
func (m *model) grantAll(w *modelWaiter) api.Result {
	if w.converts != 0 {
		return m.convert(w)
	}
	m.lastGrant++
	g := &modelGrant{id: m.lastGrant, session: w.session, owner: w.owner, key: w.key, proof: w.proof}
	r := api.Result{Status: api.StatusOK, Grant: g.id}
	if w.session == w.sender {
		g.seq = w.seq
	} else {
		r.Session = w.session
	}
	if w.maxHold > 0 {
		g.until = m.now + api.Instant(w.maxHold)
	}
	places := []int{0} // of a key, which write has checked
	if !g.byValue() {
		places = m.available(w)[:w.needs()]
	}
	for _, i := range places {
		if w.need > 0 {
			r.Include(1 << i)
		}
	}
	for _, i := range places {
		want := w.wants[i]
		n := grantedName{LockSpec: want, least: m.now + api.Instant(w.minHold)}
		own := m.hold(want.Name, w.session, w.owner)
		if len(own) > 0 {
			n.token = own[0].named(want.Name).token
		} else {
			m.lastToken++
			n.token = m.lastToken
			m.wakeups = append(m.wakeups, modelWakeup{name: want.Name, entered: true, session: w.session, owner: w.owner})
		}
		g.names = append(g.names, n)
		if len(g.names) == 1 {
			r.Token, r.Count = n.token, uint32(len(own)+1)
		}
	}
	m.grants = append(m.grants, g)
	r.Until = g.until
	r.Rest = tokensOf(g.names[1:])
	return r
}

// completeDuplicates ends the waits that have the same key as w, which was granted.
func (m *model) completeDuplicates(w *modelWaiter) {
	for _, c := range slices.Clone(m.waiters) {
		if w.key != (api.Nonce{}) && c.key == w.key && c.session == w.session {
			m.withdraw(c)
			m.wakeQueues(c.wants)
			r, _ := m.grantedBefore(w.session, w.key, c.proof, c.wants, c.need)
			m.endWait(c, r)
		}
	}
}

// undoGrant ends a grant whose client never had it, so that its own MinHold does not count.
func (m *model) undoGrant(g *modelGrant) {
	for i := range g.names {
		g.names[i].least = 0
	}
	m.endWithMinHold(g)
}

// endGrant ends a grant with all its names, whatever any MinHold.
func (m *model) endGrant(g *modelGrant) {
	for i := range g.names {
		g.names[i].left = 0
	}
	m.undoGrant(g)
}

// endWithMinHold ends a grant. A name whose MinHold has not ended, and that the owner holds by no
// other grant, passes to an ownerless hold.
func (m *model) endWithMinHold(g *modelGrant) {
	m.grants = slices.DeleteFunc(m.grants, func(other *modelGrant) bool { return other == g })
	defer m.endConversions(g, api.Nonce{})
	for _, n := range g.byName() {
		if rest := m.hold(n.Name, g.session, g.owner); len(rest) > 0 {
			still := rest[0].named(n.Name)
			still.left = max(still.left, n.least, n.left)
			if queue := m.queue(n.Name); len(rest) == 1 && len(queue) > 0 && queue[0].converts != 0 {
				m.wakeups = append(m.wakeups, modelWakeup{name: n.Name})
			}
		} else if until := max(n.least, n.left); until > m.now {
			m.lastGrant++
			m.lastToken++
			kept := &modelGrant{
				id: m.lastGrant, kept: true, owner: fmt.Sprint("min hold of grant ", g.id), until: until,
				names: []grantedName{{LockSpec: n.LockSpec, token: m.lastToken}},
			}
			m.grants = append(m.grants, kept)
		} else {
			m.wakeups = append(m.wakeups, modelWakeup{name: n.Name})
		}
	}
}

func (m *model) refuse(w *modelWaiter, why api.Status) {
	m.withdraw(w)
	m.wakeQueues(w.wants)
	m.endWait(w, api.Result{Status: why})
}

func (m *model) withdraw(w *modelWaiter) {
	m.waiters = slices.DeleteFunc(m.waiters, func(other *modelWaiter) bool { return other == w })
}

func (m *model) waiter(id api.SessionID, seq api.Seq) *modelWaiter {
	for _, w := range m.waiters {
		if w.sender == id && w.seq == seq {
			return w
		}
	}
	return nil
}

// place is the position of w in the longest of its queues.
func (m *model) place(w *modelWaiter) uint32 {
	if w.converts != 0 {
		return 1
	}
	longest := 0
	for _, want := range w.wants {
		longest = max(longest, 1+slices.Index(m.queue(want.Name), w))
	}
	return uint32(longest)
}

// A modelWakeup names waiters that may be granted now: those for a name; or, if entered, those of
// an owner that now holds the name. Wakeups run in the order in which they were added, because
// tokens are given in that order.
type modelWakeup struct {
	name    string
	entered bool
	session api.SessionID
	owner   string
}

func (m *model) wakeQueues(wants []api.LockSpec) {
	for _, w := range wants {
		m.wakeups = append(m.wakeups, modelWakeup{name: w.Name})
	}
}

// handOver grants the waiters that the wakeups name.
func (m *model) handOver() {
	for len(m.wakeups) > 0 {
		wakeup := m.wakeups[0]
		m.wakeups = m.wakeups[1:]
		last := api.WaiterID(0)
		for w := m.next(wakeup, last); w != nil; w = m.next(wakeup, last) {
			if wakeup.entered {
				last = w.turn
			}
			m.withdraw(w)
			for _, want := range w.wants {
				if wakeup.entered || want.Name != wakeup.name {
					m.wakeups = append(m.wakeups, modelWakeup{name: want.Name})
				}
			}
			m.endWait(w, m.grantAll(w))
			m.completeDuplicates(w)
		}
	}
}

// next returns the next waiter that a wakeup can grant, or nil. In the queue of a name, that can be
// the first one that does not re-enter the name. Of an owner's waiters, it is the first after a
// turn that re-enters the name and can be granted.
func (m *model) next(wakeup modelWakeup, after api.WaiterID) *modelWaiter {
	if wakeup.entered {
		for _, w := range m.waiters {
			if w.want(wakeup.name) != nil && w.session == wakeup.session && w.owner == wakeup.owner && w.turn > after &&
				m.canReenter(w.session, w.owner, w.want(wakeup.name)) && m.canGrantEnough(w) {
				return w
			}
		}
		return nil
	}
	for _, w := range m.queue(wakeup.name) {
		switch {
		case !m.isInLine(w, wakeup.name):
		case !m.canGrantEnough(w):
			return nil
		default:
			return w
		}
	}
	return nil
}

// never is why an acquire can neither be granted nor wait, if so.
func (m *model) never(w *modelWaiter) api.Result {
	if w.converts != 0 {
		return m.convertible(w)
	}
	usable := len(w.wants)
	for i := range w.wants {
		r := m.conflict(w.session, w.owner, &w.wants[i])
		if r.Status == 0 {
			continue
		}
		usable--
		if r.Status != api.StatusKindConflict || usable < w.needs() {
			r.Blame(i)
			return r
		}
	}
	for i := range w.wants {
		if !m.mayQueue(&w.wants[i]) && len(m.available(w)) < w.needs() {
			return api.Refused(api.StatusKindConflict, i)
		}
	}
	return api.Result{}
}

// mayQueue reports whether a want can share a queue with the name's other users.
func (m *model) mayQueue(w *api.LockSpec) bool {
	is := m.declaration(w.Name)
	return is == nil || is.Kind == w.Kind || !m.external
}

// conflict rejects a want whose kind or mode contradicts how the name is used.
func (m *model) conflict(to api.SessionID, owner string, w *api.LockSpec) api.Result {
	is, own := m.declaration(w.Name), m.hold(w.Name, to, owner)
	switch held := m.holders(w.Name); {
	case is == nil:
		return api.Result{}
	case !m.mayQueue(w), len(held) > 0 && !held[0].byValue() && held[0].named(w.Name).Kind != w.Kind:
		return api.Result{Status: api.StatusKindConflict}
	case m.external && is.Limit != w.Limit:
		return api.LimitConflict(is.Limit)
	case len(own) > 0 && own[0].named(w.Name).Mode != w.Mode:
		return api.Result{Status: api.StatusModeConflict}
	}
	return api.Result{}
}

// convertible rejects a conversion that can never be granted. It has the owner of its grant
// afterwards.
func (m *model) convertible(w *modelWaiter) api.Result {
	g := m.grant(w.converts)
	switch {
	case g == nil || g.session != w.session || g.byValue() || g.kept || g.proof != w.proof:
		return api.Result{Status: api.StatusNotHeld}
	case len(g.names) != len(w.wants):
		return api.Result{Status: api.StatusInvalid}
	}
	w.owner = g.owner
	for i, want := range w.wants {
		switch n := g.named(want.Name); {
		case n == nil:
			return api.Refused(api.StatusInvalid, i)
		case n.Kind != api.KindLock:
			return api.Refused(api.StatusKindConflict, i)
		case n.Mode != want.Mode && len(m.hold(want.Name, g.session, g.owner)) > 1:
			return api.Refused(api.StatusModeConflict, i)
		}
	}
	return api.Result{}
}

func (m *model) canConvert(w *modelWaiter, want *api.LockSpec) bool {
	own := m.hold(want.Name, w.session, w.owner)
	return own[0].named(want.Name).Mode == want.Mode ||
		len(own) == 1 && (want.Mode == api.Shared || len(m.holders(want.Name)) == 1)
}

// opposed reports whether another conversion waits for one of the names.
func (m *model) opposed(w *modelWaiter) bool {
	return w.converts != 0 && slices.ContainsFunc(m.waiters, func(o *modelWaiter) bool {
		return o.converts != 0 && o.converts != w.converts &&
			slices.ContainsFunc(w.wants, func(want api.LockSpec) bool { return o.want(want.Name) != nil })
	})
}

// convert replaces a grant by another one of the same holder.
func (m *model) convert(w *modelWaiter) api.Result {
	old := m.grant(w.converts)
	g := *old
	m.lastGrant++
	g.id = m.lastGrant
	g.seq = 0
	g.key = w.key
	g.names = nil
	g.former = nil
	r := api.Result{Status: api.StatusOK, Grant: g.id, Until: g.until, Count: 1, Session: w.session}
	if w.sender == w.session {
		g.seq, r.Session = w.seq, 0
	}
	to := w.wants[0].Mode
	for _, n := range old.byName() {
		if n.Mode == api.Shared && to == api.Exclusive {
			m.lastToken++
			n.token = m.lastToken
		}
		n.Mode = to
		g.names = append(g.names, n)
	}
	if to == api.Exclusive {
		g.former = old
	}
	m.exchange(old, &g)
	var names []grantedName
	for _, want := range w.wants {
		names = append(names, *g.named(want.Name))
	}
	r.Token, r.Rest = names[0].token, tokensOf(names[1:])
	return r
}

func (m *model) exchange(old, by *modelGrant) {
	m.grants[slices.Index(m.grants, old)] = by
	slices.SortFunc(m.grants, func(a, b *modelGrant) int { return cmp.Compare(a.id, b.id) })
	for _, n := range by.byName() {
		m.wakeups = append(m.wakeups, modelWakeup{name: n.Name},
			modelWakeup{name: n.Name, entered: true, session: by.session, owner: by.owner})
	}
	m.endConversions(old, by.key)
}

// void ends a grant that its client never received. Undoing an upgrade restores the previous grant,
// with the current deadline.
func (m *model) void(g *modelGrant) {
	if g.former == nil {
		m.undoGrant(g)
		return
	}
	back := *g.former
	back.former = nil
	back.until = g.until
	back.key = api.Nonce{}
	back.names = slices.Clone(back.names)
	for i := range back.names {
		n, now := &back.names[i], g.named(back.names[i].Name)
		n.left = now.left
		if len(m.hold(n.Name, g.session, g.owner)) > 1 { // its owner has entered again, as a writer
			n.Mode, n.token = now.Mode, now.token
		}
	}
	m.exchange(g, &back)
}

// releaseConverted makes undoing an upgrade leave nothing, since the client has released the
// original grant.
func (m *model) releaseConverted(c *api.Command, to api.SessionID) {
	all := m.holders(c.Specs[0].Name)
	if len(all) != 1 || all[0].session != to || all[0].former == nil || all[0].former.id != c.Grant ||
		all[0].proof != c.Proof {
		return
	}
	all[0].former = nil
	for i := range all[0].names {
		n := &all[0].names[i]
		n.left = max(n.left, n.least)
	}
}

// endConversions rejects the conversions of a grant that has ended, except for copies of the one
// with the key by, which has replaced it.
func (m *model) endConversions(g *modelGrant, by api.Nonce) {
	for _, w := range slices.Clone(m.waiters) {
		if w.converts == g.id && w.session == g.session && (by == api.Nonce{} || w.key != by) {
			m.refuse(w, api.StatusNotHeld)
		}
	}
}

// force ends all holds of a name, one session's holds, or the hold with a token.
func (m *model) force(c *api.Command) api.Result {
	name := c.Specs[0].Name
	held := slices.DeleteFunc(m.holders(name), func(g *modelGrant) bool {
		return c.For != 0 && g.session != c.For || c.Token != 0 && g.named(name).token != c.Token
	})
	if len(held) == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	slices.SortFunc(held, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner),
			cmp.Compare(a.id, b.id))
	})
	r := api.ForcedOut(len(held))
	for _, g := range held {
		r.Token = max(r.Token, g.named(name).token)
		if g.session != 0 {
			m.addEvent(m.sessions[g.session], api.OutcomeLoss, 0, api.Result{
				Status: api.StatusForced, Grant: g.id, Token: g.first().token,
			})
		}
		m.endGrant(g)
	}
	return r
}

// A modelValue is the value of a lock.
type modelValue struct {
	value string
	token api.Token
	at    api.Instant
}

// store lets only a lock's holder write its value, while the grant that it presents lasts.
func (m *model) store(c *api.Command) api.Result {
	refusal := api.Result{Status: api.StatusNotHeld}
	for _, ref := range c.Within {
		g := m.grant(ref.Grant)
		if g == nil || g.session != ref.Session || g.kept || g.byValue() || g.named(c.Specs[0].Name) == nil {
			continue
		}
		if g.session != api.ReservedSession && m.sessions[g.session].secret.Proof() != ref.Proof ||
			g.session == api.ReservedSession && ref.Proof != g.proof {
			continue
		}
		n := g.named(c.Specs[0].Name)
		switch {
		case n.Kind == api.KindSemaphore:
			refusal = api.Result{Status: api.StatusKindConflict}
		case n.Mode == api.Shared:
			refusal = api.Result{Status: api.StatusModeConflict}
		default:
			m.values[n.Name] = (modelValue{c.Body, n.token, m.now})
			if c.Body == "" {
				delete(m.values, n.Name)
			}
			return api.Result{Status: api.StatusOK, Grant: g.id, Token: n.token}
		}
	}
	return refusal
}

func (m *model) printValues(b *strings.Builder) {
	for _, name := range slices.Sorted(maps.Keys(m.values)) {
		v := m.values[name]
		fmt.Fprintf(b, "%s has %q of %d, %d old\n", name, v.value, v.token, m.now.Sub(v.at))
	}
}

// printValuesOf prints a View's values as printValues prints the model's.
func printValuesOf(b *strings.Builder, v *View) {
	for s := range v.stored.Ascend {
		shown := v.Lock(s.name).Stored
		fmt.Fprintf(b, "%s has %q of %d, %d old\n", s.name, shown.Value, shown.Token, shown.Age)
	}
}

// ofValue is the owner of a key's hold in the model: no session can choose it.
func ofValue(value string) string { return "\x00" + value }

// kind is what the state machine sorts by first among those without a session.
func (g *modelGrant) kind() holderKind {
	switch {
	case g.kept:
		return holderNobody
	case g.byValue():
		return holderValue
	default:
		return holderClient
	}
}

func (g *modelGrant) byValue() bool { return g.session == 0 && g.owner != "" && g.owner[0] == 0 }

// key returns the hold of a key, or nil.
func (m *model) key(name string) *modelGrant {
	for _, g := range m.holders(name) {
		if g.byValue() {
			return g
		}
	}
	return nil
}

// firstHolder is the first that lists have of a name, or nil.
func (m *model) firstHolder(name string) *modelGrant {
	all := m.holders(name)
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner),
			cmp.Compare(a.id, b.id))
	})
}

// listing returns the condition that the names with a prefix are held as they are now.
func (m *model) listing(prefix string) api.Write {
	var held []string
	for _, g := range m.grants {
		for _, n := range g.names {
			if strings.HasPrefix(n.Name, prefix) {
				held = append(held, n.Name)
			}
		}
	}
	slices.Sort(held)
	return api.ListingOf(prefix, slices.Compact(held))
}

// write writes all keys, if each is as the client has seen it.
func (m *model) write(c *api.Command) api.Result {
	for i, w := range c.Writes {
		want := api.LockSpec{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}
		switch key := m.key(w.Name); {
		case w.Kind == api.WriteListing && m.listing(w.Name) != w:
			return api.Refused(api.StatusBusy, i)
		case !w.Kind.HasKey(), w.Chained && w.Kind != api.WritePut:
		case w.Chained && len(m.queue(w.Name)) > 0: // they precede a deleted key
			return api.Refused(api.StatusBusy, i)
		case w.Chained:
		case w.Kind == api.WriteNothing && w.Token != 0:
			first := m.firstHolder(w.Name)
			if first == nil || first.named(w.Name).token != w.Token || w.Timed && first.until != w.Until {
				return api.Refused(api.StatusBusy, i)
			}
		case w.Token != 0:
			if key == nil || key.names[0].token != w.Token || w.Timed && key.until != w.Until {
				return api.Refused(api.StatusBusy, i)
			}
		case !m.canGrant(0, ofValue(""), &want, m.lastWaiter+1), len(m.holders(w.Name)) > 0,
			w.Kind == api.WritePut && m.conflict(0, ofValue(""), &want).Status != 0:
			return api.Refused(api.StatusBusy, i)
		}
	}
	var put []grantedName
	for _, w := range c.Writes {
		key, life := m.key(w.Name), w.TTL
		if key != nil && life == api.KeepTTL {
			life = 0
			if key.until != 0 {
				life = max(api.Duration(key.until-m.now), 1)
			}
		}
		end := m.now + api.Instant(life)
		if life == 0 {
			end = 0
		}
		switch {
		case w.Kind == api.WriteDelete:
			m.endGrant(key)
		case w.Kind == api.WriteEnd, w.Kind == api.WritePut && key != nil && key.owner == ofValue(w.Value):
			key.until = end
		case w.Kind == api.WritePut:
			want := []api.LockSpec{{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}}
			if key != nil {
				m.endGrant(key)
			}
			r := m.grantAll(&modelWaiter{sender: c.Session, owner: ofValue(w.Value), wants: want, maxHold: life})
			put = append(put, grantedName{LockSpec: want[0], token: r.Token})
		}
	}
	r := api.Result{Status: api.StatusOK}
	if len(put) > 0 {
		r.Token, r.Rest = put[0].token, tokensOf(put[1:])
	}
	return r
}
