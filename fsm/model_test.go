package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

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
