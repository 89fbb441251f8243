package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A model is the reference model of the state machine: it predicts every outcome. It implements the
// rules of the documentation in the simplest way, with lists that are searched from end to end,
// and it keeps all responses.
type model struct {
	external    bool            // see NewForExternalStore
	remembered  []*modelSession // ended sessions, each with its tombstone's deadline
	now         api.Instant
	sessions    map[api.SessionID]*modelSession
	lastSession api.SessionID
	lastGrant   api.GrantID
	lastToken   api.Token
	lastWaiter  api.WaiterID
	grants      []*modelGrant  // in the order of their numbers
	waiters     []*modelWaiter // in the order of arrival
	wakeups     []modelWakeup
	outcomes    []api.Outcome
	values      map[string]modelValue
}

type modelSession struct {
	id        api.SessionID
	fenced    bool
	nonce     api.Nonce
	identity  string
	secret    api.Secret
	ttl       api.Duration
	deadline  api.Instant
	mark      api.Seq
	lastSeq   api.Seq
	answers   map[api.Seq]modelResponse
	done      map[api.Seq]bool // executed, or abandoned before that
	events    []api.Outcome    // not acknowledged
	lastEvent api.EventID
	repeated  bool // in this entry
	seen      api.EventID

	attachment   uint64
	disconnected bool
	graceEnd     api.Instant // 0 once it has passed
}

// A modelResponse is the response to a numbered command that was executed or abandoned.
type modelResponse struct {
	content string // "" matches any command: the seq was abandoned
	result  api.Result
}

type modelGrant struct {
	id      api.GrantID
	session api.SessionID
	owner   string
	seq     api.Seq // of the acquire; 0 if another session sent it
	key     api.Nonce
	proof   uint64
	until   api.Instant
	kept    bool          // the remainder of a MinHold
	names   []grantedName // in the order of the acquire
	former  *modelGrant   // which it has upgraded
}

// A grantedName is one name of a grant.
type grantedName struct {
	api.LockSpec
	token api.Token
	least api.Instant // the end of its MinHold
	left  api.Instant // the latest end of one of an earlier grant of the hold
}

// A modelWaiter is an acquire that waits.
type modelWaiter struct {
	turn        api.WaiterID
	sender      api.SessionID
	seq         api.Seq
	content     string
	session     api.SessionID // that the grant will belong to
	owner       string
	key         api.Nonce
	proof       uint64
	wants       []api.LockSpec
	need        uint32
	converts    api.GrantID
	maxHold     api.Duration
	minHold     api.Duration
	deadline    api.Instant
	since       api.Instant
	interrupted bool // its session was disconnected meanwhile
}

func newModel(external bool) *model {
	return &model{
		external: external, sessions: map[api.SessionID]*modelSession{}, values: map[string]modelValue{},
		lastToken: tokenStart,
	}
}

// withoutTime returns an outcome without its time and position, which the model does not predict.
func withoutTime(o api.Outcome) api.Outcome {
	o.Result.At = 0
	o.Result.Index = 0
	o.Result.Order = 0
	o.Result.DropCycle() // nor who waits for whom
	return o
}

// apply predicts the outcomes of an entry.
func (m *model) apply(term api.Term, e *Entry) []api.Outcome {
	m.outcomes = nil
	for _, ss := range m.sessions {
		ss.repeated = false
	}
	if e.Term == term {
		m.now = max(m.now, e.Now)
	}
	m.lastToken = max(m.lastToken, e.Floor)
	m.lastGrant = max(m.lastGrant, api.GrantID(e.Floor/8))
	m.lastWaiter = max(m.lastWaiter, api.WaiterID(e.Floor/8))
	m.lastSession = max(m.lastSession, api.SessionID(e.Floor/64))
	for i := range e.Commands {
		if c := &e.Commands[i]; c.Op != api.OpOpen && m.refusal(c) == 0 {
			m.renew(m.sessions[c.Session])
		}
	}
	for range SweepMax {
		if !m.expireOne() {
			break
		}
	}
	for i := range e.Commands {
		m.applyCommand(&e.Commands[i], i)
		m.handOver()
	}
	return m.outcomes
}

func (m *model) renew(ss *modelSession) { ss.deadline = max(ss.deadline, m.now+api.Instant(ss.ttl)) }

// refusal is the status with which the session rejects c, or 0.
func (m *model) refusal(c *api.Command) api.Status {
	switch ss := m.sessions[c.Session]; {
	case ss == nil || ss.fenced:
		return api.StatusSessionGone
	case c.Op == api.OpAttach && c.Secret != ss.secret:
		return api.StatusBadSecret
	}
	return 0
}

// expireOne ends what is due first, if anything is due: by time, then waits before grants before
// sessions, then by number.
func (m *model) expireOne() bool {
	type due struct {
		at           api.Instant
		kind, number uint64
	}
	first := due{at: m.now + 1}
	end := func() {}
	offer := func(d due, f func()) {
		if d.at != 0 && cmp.Or(cmp.Compare(d.at, first.at), cmp.Compare(d.kind, first.kind),
			cmp.Compare(d.number, first.number)) < 0 {
			first, end = d, f
		}
	}
	for _, w := range m.waiters {
		offer(due{w.deadline, 1, uint64(w.turn)}, func() { m.refuse(w, api.StatusTimeout) })
	}
	for _, g := range m.grants {
		offer(due{g.until, 2, uint64(g.id)}, func() {
			if g.session != 0 {
				m.addEvent(m.sessions[g.session], api.OutcomeLoss, 0,
					api.Result{Status: api.StatusMaxHold, Grant: g.id, Token: g.first().token})
			}
			m.endWithMinHold(g)
		})
	}
	for _, ss := range m.sessions {
		offer(due{ss.deadline, 3, uint64(ss.id)}, func() { m.endSession(ss, api.StatusSessionGone) })
		offer(due{ss.graceEnd, 4, uint64(ss.id)}, func() { m.setPresence(ss, true) })
	}
	end()
	m.handOver()
	return first.at <= m.now
}

// first is the first of the grant's names in alphabetical order.
func (g *modelGrant) first() grantedName { return g.byName()[0] }

func (g *modelGrant) byName() []grantedName {
	return slices.SortedFunc(slices.Values(g.names), func(a, b grantedName) int { return cmp.Compare(a.Name, b.Name) })
}

func (m *model) addOutcome(k api.OutcomeKind, key api.Key, pos int, r api.Result) {
	m.outcomes = append(m.outcomes, api.Outcome{Kind: k, Key: key, Pos: pos, Result: r})
}

func (m *model) applyCommand(c *api.Command, pos int) {
	answer := func(r api.Result) { m.addOutcome(api.OutcomeResponse, c.Key(), pos, r) }
	switch c.Op {
	case api.OpOpen:
		answer(m.open(c))
		return
	case api.OpDisconnect:
		answer(m.disconnect(c))
		return
	default:
	}
	if numbered := c.Op != api.OpRenew && c.Op != api.OpAttach; numbered &&
		(c.Seq == 0 || c.Seq > 1<<62) {
		answer(api.Result{Status: api.StatusInvalid}) // as if it had not been sent
		return
	}
	if refusal := m.refusal(c); refusal != 0 {
		answer(api.Result{Status: refusal})
		return
	}
	ss := m.sessions[c.Session]
	if ss.disconnected {
		m.setPresence(ss, false)
	}
	if c.Op == api.OpAttach {
		ss.attachment = c.Nonce.Lo
	}
	switch c.Op {
	case api.OpRenew, api.OpAttach:
		ss.mark = max(ss.mark, min(c.Mark, ss.lastSeq+1))
		ss.acknowledge(c.Seen)
		answer(api.Renewed(ss.id, ss.lastEvent))
		if !ss.repeated || c.Op == api.OpAttach {
			m.outcomes = append(m.outcomes, ss.events...)
		}
		ss.repeated = true
	default:
		if c.Mark <= c.Seq {
			ss.mark = max(ss.mark, c.Mark)
		}
		ss.acknowledge(c.Seen)
		m.applyNumbered(ss, c, answer)
	}
}

// applyNumbered executes a command with a seq, unless that seq was used before.
func (m *model) applyNumbered(ss *modelSession, c *api.Command, answer func(api.Result)) {
	content := contentOf(c)
	earlier, answered := ss.answer(c.Seq)
	w := m.waiter(ss.id, c.Seq)
	switch event := ss.waitEvent(c.Seq); {
	case answered && earlier.content != "" && earlier.content != content, w != nil && w.content != content:
		answer(api.Result{Status: api.StatusSeqReused})
		m.endCopied(ss)
	case answered:
		answer(earlier.result)
	case w != nil:
		answer(api.Queued(m.place(w)))
	case event != nil && (c.Salt == 0 || !ss.isSettled(c.Seq)): // a salted acquire might be a copy's
		answer(event.Result)
	case ss.isSettled(c.Seq):
		answer(api.Result{Status: api.StatusOldSeq})
	default:
		ss.lastSeq = max(ss.lastSeq, c.Seq)
		slot := len(m.outcomes)
		answer(api.Result{})
		r := malformed(c)
		if r.Status == 0 {
			r = m.execute(ss, c, content)
		}
		ss.done[c.Seq] = true
		m.outcomes[slot].Result = r
		if r.Status != api.StatusQueued {
			ss.answers[c.Seq] = modelResponse{content, r}
		}
	}
}

// contentOf is what a command asks for. A seq that is used for another content ends the session.
func contentOf(c *api.Command) string {
	if c.Op == api.OpForce {
		return fmt.Sprint(c.Op, c.Specs, c.For, c.Token)
	}
	if c.Op == api.OpWrite {
		return fmt.Sprint(c.Op, c.Writes, c.Expires)
	}
	if c.Op == api.OpStore {
		return fmt.Sprint(c.Op, c.Specs, c.Body, c.Expires)
	}
	if c.Behalf == api.BehalfSelf {
		return fmt.Sprint(c.Op, c.Specs, c.Need, c.Converts, c.Owner, c.Wait, c.MaxHold, c.MinHold, c.Void, c.Grant, c.Target,
			c.Salt)
	}
	return fmt.Sprint(c.Op, c.Specs, c.Need, c.Converts, c.Owner, c.Wait, c.MaxHold, c.MinHold, c.Void, c.Grant, c.Target,
		c.Salt, c.Behalf, c.For, c.Nonce, c.Proof, c.Expires)
}

// malformed rejects invalid commands, as far as the tests generate them.
func malformed(c *api.Command) api.Result {
	switch {
	case c.Mark > c.Seq, c.Op == api.OpAbandon && (c.Target == 0 || c.Target >= c.Seq),
		c.Behalf == api.BehalfAnother && c.For == c.Session:
		return api.Result{Status: api.StatusInvalid}
	case c.Op == api.OpAcquire && c.Behalf == api.BehalfNobody && c.MaxHold == 0 && c.Converts == 0:
		return api.Result{Status: api.StatusInvalid, Limit: api.LimitMaxHold}
	case c.Op == api.OpAcquire && c.MaxHold > 0 && c.MinHold > c.MaxHold:
		return api.Result{Status: api.StatusInvalid, Limit: api.LimitMinHold}
	case c.Op == api.OpAcquire && c.Converts != 0 && c.MaxHold != 0:
		return api.Result{Status: api.StatusInvalid}
	case c.Op != api.OpAcquire:
		return api.Result{}
	}
	for i, w := range c.Specs {
		if w.Permits > w.Limit {
			return invalidSpec(i, api.LimitPermits)
		}
		if slices.ContainsFunc(c.Specs[:i], func(other api.LockSpec) bool { return other.Name == w.Name }) {
			return invalidSpec(i, api.LimitSpecs)
		}
	}
	return api.Result{}
}

func (m *model) execute(ss *modelSession, c *api.Command, content string) api.Result {
	to, known := m.holderOf(ss, c)
	switch {
	case c.Expires > 0 && c.Expires < m.now:
		return api.Result{Status: api.StatusLate}
	case c.Op == api.OpAbandon:
		return m.abandon(ss, c.Target)
	case c.Op == api.OpClose:
		m.endSession(ss, api.StatusOK)
		return api.Result{Status: api.StatusOK}
	case c.Op == api.OpForce:
		return m.force(c)
	case c.Op == api.OpWrite:
		return m.write(c)
	case c.Op == api.OpStore:
		return m.store(c)
	case !known:
		return api.Result{Status: api.StatusBadBeneficiary}
	case c.Op == api.OpAcquire:
		return m.acquire(ss, to, c, content)
	}
	g := m.grant(c.Grant)
	if g == nil || g.session != to || g.proof != c.Proof || c.Behalf != api.BehalfSelf &&
		(g.named(c.Specs[0].Name) == nil || g.byValue() || g.kept) {
		if c.Op == api.OpRelease && c.Behalf != api.BehalfSelf {
			m.releaseConverted(c, to)
		}
		return api.Result{Status: api.StatusNotHeld}
	}
	r := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.first().token}
	if c.Op == api.OpExtend {
		if g.until != 0 {
			g.until = max(g.until, m.now+api.Instant(c.MaxHold))
		}
		r.Until = g.until
		return r
	}
	if c.Void {
		m.void(g)
	} else {
		m.endWithMinHold(g)
	}
	if len(g.names) == 1 {
		r.Count = uint32(len(m.hold(g.names[0].Name, to, g.owner)))
	}
	return r
}

// holderOf is the session that c's grant belongs to. It returns false if there is no such
// session or the secret is wrong.
func (m *model) holderOf(ss *modelSession, c *api.Command) (api.SessionID, bool) {
	switch c.Behalf {
	case api.BehalfNobody:
		return 0, true
	case api.BehalfAnother:
		to := m.sessions[c.For]
		return c.For, to != nil && to.secret == c.Secret
	default:
	}
	return ss.id, true
}

func (m *model) grant(id api.GrantID) *modelGrant {
	for _, g := range m.grants {
		if g.id == id {
			return g
		}
	}
	return nil
}

func tokensOf(names []grantedName) api.Tokens {
	var list []byte
	for _, n := range names {
		list = binary.AppendUvarint(list, uint64(n.token))
	}
	return api.Tokens(list)
}

func invalidSpec(index int, limit api.LimitID) api.Result {
	r := api.Refused(api.StatusInvalid, index)
	r.Limit = limit
	return r
}

func (m *model) open(c *api.Command) api.Result {
	for _, ss := range m.sessions {
		if ss.nonce != c.Nonce {
			continue
		}
		if ss.secret != c.Secret {
			return api.Result{Status: api.StatusBadSecret}
		}
		if ss.fenced {
			return api.Result{Status: api.StatusSessionGone}
		}
		m.renew(ss)
		return api.Result{Status: api.StatusOK, Session: ss.id}
	}
	for _, ss := range m.remembered {
		if ss.nonce == c.Nonce && ss.secret == c.Secret && ss.deadline > m.now {
			return api.Result{Status: api.StatusSessionGone}
		}
	}
	m.lastSession++
	m.sessions[m.lastSession] = &modelSession{
		id: m.lastSession, nonce: c.Nonce, secret: c.Secret, ttl: c.TTL, mark: 1, identity: c.Identity,
		deadline: m.now + api.Instant(c.TTL), answers: map[api.Seq]modelResponse{}, done: map[api.Seq]bool{},
	}
	return api.Result{Status: api.StatusOK, Session: m.lastSession}
}

// endCopied ends a session that has reused a seq, or only fences it if it holds a lock.
func (m *model) endCopied(ss *modelSession) {
	if m.external || !slices.ContainsFunc(m.grants, func(g *modelGrant) bool {
		return g.session == ss.id
	}) {
		m.endSession(ss, api.StatusSeqReused)
		return
	}
	ss.fenced, ss.mark = true, ss.lastSeq+1
	ss.acknowledge(ss.lastEvent)
	m.disconnect(&api.Command{For: ss.id, Proof: ss.attachment})
}

func (ss *modelSession) acknowledge(seen api.EventID) {
	ss.seen = max(ss.seen, min(seen, ss.lastEvent))
	ss.events = slices.DeleteFunc(ss.events, func(e api.Outcome) bool { return e.Event <= ss.seen })
}

// waitEvent returns the event with which the wait of an acquire ended, until it is acknowledged.
func (ss *modelSession) waitEvent(seq api.Seq) *api.Outcome {
	for i := range ss.events {
		if e := &ss.events[i]; e.Kind == api.OutcomeGranted && e.Key.Seq == seq {
			return e
		}
	}
	return nil
}

func (m *model) addEvent(ss *modelSession, kind api.OutcomeKind, seq api.Seq, r api.Result) {
	if ss.fenced {
		return
	}
	ss.lastEvent++
	key := api.Key{Class: api.ClassSeq, Session: ss.id, Seq: seq}
	e := api.Outcome{Kind: kind, Key: key, Pos: -1, Event: ss.lastEvent, Result: r}
	m.outcomes = append(m.outcomes, e)
	ss.events = append(ss.events, e)
}

// isSettled reports whether the client needs nothing more of a command: it has said so, or used its
// slot again.
func (ss *modelSession) isSettled(seq api.Seq) bool {
	for later := range ss.done {
		if later > seq && later%api.WindowSize == seq%api.WindowSize {
			return true
		}
	}
	return seq < ss.mark
}

// answer returns a response that is still needed.
func (ss *modelSession) answer(seq api.Seq) (a modelResponse, answered bool) {
	a, answered = ss.answers[seq]
	return a, answered && !ss.isSettled(seq)
}

// endWait adds the event for the end of a wait. It also answers later copies of the acquire.
func (m *model) endWait(w *modelWaiter, r api.Result) {
	ss := m.sessions[w.sender]
	r.Interrupted = w.interrupted
	m.addEvent(ss, api.OutcomeGranted, w.seq, r)
	ss.answers[w.seq] = modelResponse{w.content, r}
}

// abandon withdraws an acquire that waits, releases one that was granted, and makes sure that one
// that has not arrived will do nothing.
func (m *model) abandon(ss *modelSession, target api.Seq) api.Result {
	abandoned := api.Result{Status: api.StatusAbandoned}
	if w := m.waiter(ss.id, target); w != nil {
		m.withdraw(w)
		m.wakeQueues(w.wants)
	} else if g := m.grantOfAcquire(ss, target); g != nil {
		m.void(g)
	}
	if e := ss.waitEvent(target); e != nil {
		e.Result = abandoned
	}
	ss.answers[target], ss.done[target] = modelResponse{result: abandoned}, true
	return api.Result{Status: api.StatusOK}
}

// grantOfAcquire returns the grant of an acquire, or nil. A grant on behalf of another session is
// only found while the response or the event is kept.
func (m *model) grantOfAcquire(ss *modelSession, seq api.Seq) *modelGrant {
	for _, g := range m.grants {
		if g.session == ss.id && g.seq == seq {
			return g
		}
	}
	known := api.Result{}
	if e := ss.waitEvent(seq); e != nil {
		known = e.Result
	}
	if a, answered := ss.answer(seq); answered {
		known = a.result
	}
	if known.Count == 0 {
		return nil // not an acquire's answer
	}
	if g := m.grant(known.Grant); g != nil && g.session != ss.id && !g.byValue() {
		return g
	}
	return nil
}

// endSession withdraws the session's waits, and those of others on its behalf, and ends its grants.
func (m *model) endSession(ss *modelSession, why api.Status) {
	if ss.identity != "" {
		ss.deadline = m.now.Add(TombstoneTTL)
		m.remembered = append(m.remembered, ss)
	}
	var own, onBehalf []*modelWaiter
	for _, w := range slices.Clone(m.waiters) {
		switch ss.id {
		case w.sender:
			own = append(own, w)
		case w.session:
			onBehalf = append(onBehalf, w)
		default:
			continue
		}
		m.withdraw(w)
	}
	delete(m.sessions, ss.id)
	key := api.Key{Class: api.ClassSeq, Session: ss.id}
	m.addOutcome(api.OutcomeEnded, key, -1, api.Result{Status: why, Session: ss.id})
	for _, w := range onBehalf {
		m.endWait(w, api.Result{Status: api.StatusBadBeneficiary})
	}
	for _, g := range slices.Clone(m.grants) {
		if g.session == ss.id {
			m.endWithMinHold(g)
		}
	}
	slices.SortFunc(own, func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	for _, w := range append(own, onBehalf...) {
		m.wakeQueues(w.wants)
	}
}

func (m *model) disconnect(c *api.Command) api.Result {
	if ss := m.sessions[c.For]; ss != nil && ss.attachment == c.Proof {
		ss.attachment = 0
		for _, w := range m.waitsOf(ss) {
			w.interrupted = true
			ss.disconnected = true
			ss.graceEnd = m.now + api.Instant(DisconnectGrace)
		}
	}
	return api.Result{Status: api.StatusOK}
}

func (m *model) waitsOf(ss *modelSession) []*modelWaiter {
	own := slices.DeleteFunc(slices.Clone(m.waiters), func(w *modelWaiter) bool { return w.sender != ss.id })
	slices.SortFunc(own, func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	return own
}

// setPresence ends a disconnected session's grace period, because it is absent or has returned.
func (m *model) setPresence(ss *modelSession, absent bool) {
	ss.disconnected, ss.graceEnd = absent, 0
	for _, w := range m.waitsOf(ss) {
		for _, want := range w.wants {
			m.wakeups = append(m.wakeups, modelWakeup{name: want.Name})
			if m.canReenter(w.session, w.owner, &want) {
				own := modelWakeup{name: want.Name, entered: true, session: w.session, owner: w.owner}
				m.wakeups = append(m.wakeups, own)
			}
		}
	}
}

func (m *model) isAbsent(w *modelWaiter) bool {
	ss := m.sessions[w.sender]
	return ss != nil && ss.disconnected && ss.graceEnd == 0
}

// isSkipped reports whether later requests for a name overtake a waiter.
func (m *model) isSkipped(w *modelWaiter, want *api.LockSpec) bool {
	return m.isAbsent(w) || m.yields(w, want)
}

// yields reports whether a waiter's limit is at most half of every holder's and is in its way,
// during the first half of its wait.
func (m *model) yields(w *modelWaiter, want *api.LockSpec) bool {
	for _, g := range m.holders(want.Name) {
		if 2*want.Limit > g.named(want.Name).Limit {
			return false
		}
	}
	waited := m.now - w.since
	return want.Kind == api.KindSemaphore && len(w.wants) == 1 && !m.compatible(want) &&
		waited < api.Instant(YieldMax) && (w.deadline == 0 || waited < (w.deadline-w.since)/2)
}

// locks prints the holders and waiters of all names, like locksOf does for a View.
func (m *model) locks() string {
	used := map[string]bool{}
	for _, g := range m.grants {
		for _, p := range g.names {
			used[p.Name] = true
		}
	}
	for _, w := range m.waiters {
		for _, want := range w.wants {
			used[want.Name] = true
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(used)) {
		m.printName(&b, name)
	}
	m.printValues(&b)
	return b.String()
}

func (m *model) printName(b *strings.Builder, name string) {
	declared, waiters := m.declaration(name), m.queue(name)
	var holds []string
	grants := m.holders(name)
	slices.SortStableFunc(grants, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner))
	})
	for i := 0; i < len(grants); {
		g, count := grants[i], 1
		if g.named(name).Kind != api.KindSemaphore {
			count = len(m.hold(name, g.session, g.owner))
		}
		n := g.named(name)
		holds = append(holds, fmt.Sprintf(" s%d/%s %d:%d %d x%d",
			g.session, strings.TrimPrefix(g.owner, ofValue("")),
			n.Mode, n.Permits, n.token, count))
		i += count
	}
	limit := api.Permits(0) // without a hold, it is left from an earlier one
	for i, g := range grants {
		if of := g.named(name).Limit; i == 0 || of < limit {
			limit = of
		}
	}
	fmt.Fprintf(b, "%s %d of %d, %d+%d:%s", name, declared.Kind, limit, len(holds), len(waiters), strings.Join(holds, ""))
	for _, w := range waiters {
		want := w.want(name)
		fmt.Fprintf(b, " < s%d/%s %d:%d", w.session, w.owner, want.Mode, want.Permits)
	}
	b.WriteByte('\n')
}

func locksOf(v *View) string {
	var b strings.Builder
	page, _ := v.Locks("", "", 1<<30)
	for _, l := range page {
		if l.Holds == 0 || l.Holders[0].Mode != api.Counted {
			l.Limit = 0
		}
		fmt.Fprintf(&b, "%s %d of %d, %d+%d:", l.Name, l.Kind, l.Limit, l.Holds, l.Waits)
		for _, h := range l.Holders {
			fmt.Fprintf(&b, " s%d/%s %d:%d %d x%d", h.Session, h.Owner, h.Mode, h.Permits, h.Token, h.Count)
		}
		for _, w := range l.Waiters {
			fmt.Fprintf(&b, " < s%d/%s %d:%d", w.Session, w.Owner, w.Mode, w.Permits)
		}
		b.WriteByte('\n')
	}
	printValuesOf(&b, v)
	return b.String()
}

// session prints what a session holds and waits for, like sessionOf does for a State.
func (m *model) session(ss *modelSession) string {
	var b strings.Builder
	fmt.Fprintf(&b, "fenced %t, seen %d, ends %d\n", ss.fenced, ss.seen, ss.deadline)
	for _, g := range m.grants {
		if g.session == ss.id {
			names := g.byName()
			for i := range names {
				names[i].least, names[i].left = 0, 0 // which are not shown
			}
			fmt.Fprintf(&b, "g%d #%d/%s %d: %v\n", g.id, g.seq, g.owner, g.until, names)
		}
	}
	own := slices.SortedFunc(slices.Values(m.waiters), func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	for _, w := range own {
		if w.session == ss.id && w.sender == ss.id {
			fmt.Fprintf(&b, "#%d/%s %d %d: %v\n", w.seq, w.owner, w.maxHold, w.deadline, w.wants)
		}
	}
	return b.String()
}

// sessionOf prints what a session holds and waits for.
func sessionOf(s *State, id api.SessionID) string {
	ss := s.session(id)
	if ss == nil {
		return "gone"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "fenced %t, seen %d, ends %d\n", ss.fenced, ss.seen, ss.deadline)
	for _, g := range s.grantsOf(id) {
		var names []grantedName
		for _, row := range s.namesOf(id, g.id) {
			spec := api.LockSpec{
				Name: row.name, Kind: s.lock(row.name).kindOf(row.mode), Mode: row.mode,
				Permits: row.permits, Limit: row.limit,
			}
			names = append(names, grantedName{LockSpec: spec, token: row.token})
		}
		fmt.Fprintf(&b, "g%d #%d/%s %d: %v\n", g.id, g.seq, g.owner, g.until, names)
	}
	for w := range from(s.parked, &waiter{request: request{sender: id}}) {
		if w.sender == id && w.session == id {
			fmt.Fprintf(&b, "#%d/%s %d %d: %v\n", w.seq, w.owner, w.maxHold, w.deadline, w.specs)
		}
	}
	return b.String()
}
