package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// A model is the reference model of the state machine: it predicts every outcome. It implements the
// rules of the documentation in the simplest way, with lists that are searched from end to end,
// and it keeps all responses.
type model struct {
	level       Level
	remembered  []*modelSession // ended sessions, each with its tombstone's deadline
	now         Instant
	sessions    map[SessionID]*modelSession
	lastSession SessionID
	lastGrant   GrantID
	lastToken   Token
	lastWaiter  WaiterID
	grants      []*modelGrant  // in the order of their numbers
	waiters     []*modelWaiter // in the order of arrival
	wakeups     []modelWakeup
	outcomes    []Outcome
	rejoining   map[*LockSpec]bool // still skipped while a session returns
	guarded     []string           // prefixes
	values      map[string]modelValue
	inUse       map[string]bool // names that block the prefixes above them: see settle
}

type modelSession struct {
	id          SessionID
	incarnation Incarnation
	nonce       Nonce
	resumes     []Nonce
	identity    string
	secret      Secret
	ttl         Duration
	deadline    Instant
	mark        Seq
	lastSeq     Seq
	answers     map[Seq]modelResponse
	done        map[Seq]bool // executed, or abandoned before that
	events      []Outcome    // not acknowledged
	lastEvent   EventID
	repeated    bool // in this entry
	seen        EventID

	attachment   uint64
	disconnected bool
	graceEnd     Instant // 0 once it has passed
}

// A modelResponse is the response to a numbered command that was executed or abandoned.
type modelResponse struct {
	content string // "" matches any command: the seq was abandoned
	result  Result
}

type modelGrant struct {
	id      GrantID
	session SessionID
	owner   string
	seq     Seq // of the acquire; 0 if another session sent it
	key     Nonce
	proof   uint64
	until   Instant
	own     Instant // the end of its MaxHold
	guard   modelKey
	kept    bool          // the remainder of a MinHold
	names   []grantedName // in the order of the acquire
	former  *modelGrant   // which it has upgraded
}

// A grantedName is one name of a grant.
type grantedName struct {
	LockSpec
	token Token
	least Instant // the end of its MinHold
	left  Instant // the latest end of one of an earlier grant of the hold
}

// A modelWaiter is an acquire that waits.
type modelWaiter struct {
	turn        WaiterID
	sender      SessionID
	seq         Seq
	content     string
	session     SessionID // that the grant will belong to
	owner       string
	key         Nonce
	proof       uint64
	wants       []LockSpec
	need        uint32
	converts    GrantID
	maxHold     Duration
	minHold     Duration
	deadline    Instant
	since       Instant
	try         bool     // it only waits for the key of a guarded name
	interrupted bool     // its session was disconnected meanwhile
	denied      bool     // another client had the key
	guard       modelKey // that was written for it
	within      []GrantID
	gates       map[string]string // by name: the prefix at which it is stopped
}

func newModel(level Level) *model {
	return &model{
		level: level, sessions: map[SessionID]*modelSession{}, values: map[string]modelValue{}, lastToken: tokenStart,
		inUse: map[string]bool{},
	}
}

// withoutTime returns an outcome without its time and position, which the model does not predict.
func withoutTime(o Outcome) Outcome {
	o.Result.At, o.Result.Index, o.Result.Order = 0, 0, 0
	if o.Result.Status == StatusDeadlock {
		o.Result.Body = "" // nor who waits for whom
	}
	return o
}

// apply predicts the outcomes of an entry.
func (m *model) apply(term Term, e *Entry) []Outcome {
	m.outcomes = nil
	for _, ss := range m.sessions {
		ss.repeated = false
	}
	if e.Term == term {
		m.now = max(m.now, e.Now)
	}
	for i := range e.Commands {
		if c := &e.Commands[i]; c.Op != OpOpen && m.refusal(c) == 0 {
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

func (m *model) renew(ss *modelSession) { ss.deadline = max(ss.deadline, m.now+Instant(ss.ttl)) }

// refusal is the status with which the session rejects c, or 0.
func (m *model) refusal(c *Command) Status {
	switch ss := m.sessions[c.Session]; {
	case ss == nil, c.Op != OpResume && c.Incarnation != ss.incarnation && ss.wasCopied():
		return StatusSessionGone
	case c.Op != OpResume && c.Incarnation != ss.incarnation:
		return StatusFenced
	case (c.Op == OpAttach || c.Op == OpResume) && c.Secret != ss.secret:
		return StatusBadSecret
	case c.Op == OpResume && slices.Contains(ss.resumes, c.Nonce) && ss.resumes[len(ss.resumes)-1] != c.Nonce:
		return StatusFenced
	}
	return 0
}

// expireOne ends what is due first, if anything is due: by time, then waits before grants before
// sessions, then by number.
func (m *model) expireOne() bool {
	type due struct {
		at           Instant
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
		offer(due{w.deadline, 1, uint64(w.turn)}, func() {
			if m.mightBeFree(w) {
				m.refuse(w, StatusUnconfirmed)
			} else {
				m.refuse(w, StatusTimeout)
			}
		})
	}
	for _, g := range m.grants {
		offer(due{g.until, 2, uint64(g.id)}, func() {
			if g.session != 0 {
				m.addEvent(m.sessions[g.session], OutcomeLoss, 0,
					Result{Status: StatusMaxHold, Grant: g.id, Token: g.first().token})
			}
			m.endWithMinHold(g)
		})
	}
	for _, ss := range m.sessions {
		offer(due{ss.deadline, 3, uint64(ss.id)}, func() { m.endSession(ss, StatusSessionGone) })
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

func (m *model) addOutcome(k OutcomeKind, key Key, pos int, r Result) {
	m.outcomes = append(m.outcomes, Outcome{Kind: k, Key: key, Pos: pos, Result: r})
}

func (m *model) applyCommand(c *Command, pos int) {
	answer := func(r Result) { m.addOutcome(OutcomeResponse, c.Key(), pos, r) }
	switch c.Op {
	case OpOpen:
		answer(m.open(c))
		return
	case OpGuard:
		answer(Result{Status: StatusOK})
		m.setGuarded(c)
		return
	case OpDisconnect:
		answer(m.disconnect(c))
		return
	case OpConfirm:
		slot := len(m.outcomes)
		answer(Result{})
		m.outcomes[slot].Result.Status = m.confirm(c)
		return
	}
	if numbered := c.Op != OpRenew && c.Op != OpAttach && c.Op != OpResume; numbered && (c.Seq == 0 || c.Seq > 1<<62) {
		answer(Result{Status: StatusInvalid}) // as if it had not been sent
		return
	}
	if refusal := m.refusal(c); refusal != 0 {
		answer(Result{Status: refusal})
		return
	}
	ss := m.sessions[c.Session]
	if ss.disconnected && c.Op != OpResume {
		m.setPresence(ss, false)
	}
	if c.Op == OpAttach && m.level >= LevelSecond {
		ss.attachment = c.Nonce.Lo
	}
	switch c.Op {
	case OpResume:
		answer(m.resume(ss, c))
	case OpRenew, OpAttach:
		ss.mark = max(ss.mark, min(c.Mark, ss.lastSeq+1))
		ss.acknowledge(c.Seen)
		answer(Result{Status: StatusOK, Session: ss.id, Value: uint64(ss.lastEvent)})
		if !ss.repeated || c.Op == OpAttach {
			m.outcomes = append(m.outcomes, ss.unacknowledged()...)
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
func (m *model) applyNumbered(ss *modelSession, c *Command, answer func(Result)) {
	content := contentOf(c)
	earlier, answered := ss.answer(c.Seq)
	w := m.waiter(ss.id, c.Seq)
	switch event := ss.waitEvent(c.Seq); {
	case answered && earlier.content != "" && earlier.content != content, w != nil && w.content != content:
		answer(Result{Status: StatusSeqReused})
		m.endCopied(ss)
	case answered:
		answer(earlier.result)
	case w != nil:
		answer(Result{Status: StatusQueued, Position: m.place(w)})
	case event != nil:
		answer(event.Result)
	case ss.isSettled(c.Seq):
		answer(Result{Status: StatusOldSeq})
	default:
		ss.lastSeq = max(ss.lastSeq, c.Seq)
		slot := len(m.outcomes)
		answer(Result{})
		r := malformed(c)
		if r.Status == 0 {
			r = m.execute(ss, c, content)
		}
		ss.done[c.Seq] = true
		m.outcomes[slot].Result = r
		if r.Status != StatusQueued {
			ss.answers[c.Seq] = modelResponse{content, r}
		}
	}
}

// contentOf is what a command asks for. A seq that is used for another content ends the session.
func contentOf(c *Command) string {
	if c.Op == OpForce {
		return fmt.Sprint(c.Op, c.Specs, c.For, c.Token)
	}
	if c.Op == OpWrite {
		return fmt.Sprint(c.Op, c.Writes, c.Expires)
	}
	if c.Op == OpStore {
		return fmt.Sprint(c.Op, c.Specs, c.Body, c.Expires)
	}
	if c.Behalf == BehalfSelf {
		return fmt.Sprint(c.Op, c.Specs, c.Need, c.Converts, c.Owner, c.Wait, c.MaxHold, c.MinHold, c.Void, c.Grant, c.Target)
	}
	return fmt.Sprint(c.Op, c.Specs, c.Need, c.Converts, c.Owner, c.Wait, c.MaxHold, c.MinHold, c.Void, c.Grant, c.Target,
		c.Behalf, c.For, c.Nonce, c.Proof, c.Expires)
}

// malformed rejects invalid commands, as far as the tests generate them.
func malformed(c *Command) Result {
	switch {
	case c.Mark > c.Seq, c.Op == OpAbandon && (c.Target == 0 || c.Target >= c.Seq),
		c.Behalf == BehalfAnother && c.For == c.Session:
		return Result{Status: StatusInvalid}
	case c.Op == OpAcquire && c.Behalf == BehalfNobody && c.MaxHold == 0 && c.Converts == 0:
		return Result{Status: StatusInvalid, Limit: LimitMaxHold}
	case c.Op == OpAcquire && c.MaxHold > 0 && c.MinHold > c.MaxHold:
		return Result{Status: StatusInvalid, Limit: LimitMinHold}
	case c.Op == OpAcquire && c.Converts != 0 && c.MaxHold != 0:
		return Result{Status: StatusInvalid}
	case c.Op != OpAcquire:
		return Result{}
	}
	for i, w := range c.Specs {
		if w.Permits > w.Limit {
			return Result{Status: StatusInvalid, Limit: LimitPermits, Position: uint32(i + 1)}
		}
		if slices.ContainsFunc(c.Specs, func(o LockSpec) bool { return w.covers(o.Name) }) {
			return Result{Status: StatusInvalid, Limit: LimitPrefix, Position: uint32(i + 1)}
		}
		if slices.ContainsFunc(c.Specs[:i], func(other LockSpec) bool { return other.Name == w.Name }) {
			return Result{Status: StatusInvalid, Limit: LimitSpecs, Position: uint32(i + 1)}
		}
	}
	return Result{}
}

func (m *model) execute(ss *modelSession, c *Command, content string) Result {
	to, known := m.holderOf(ss, c)
	switch {
	case c.Expires > 0 && c.Expires < m.now:
		return Result{Status: StatusLate}
	case c.Op == OpAbandon:
		return m.abandon(ss, c.Target)
	case c.Op == OpClose:
		m.endSession(ss, StatusOK)
		return Result{Status: StatusOK}
	case c.Op == OpForce:
		return m.force(c)
	case c.Op == OpWrite:
		return m.write(c)
	case c.Op == OpStore:
		return m.store(c)
	case !known:
		return Result{Status: StatusBadBeneficiary}
	case c.Op == OpAcquire:
		return m.acquire(ss, to, c, content)
	}
	g := m.grant(c.Grant)
	if g == nil || g.session != to || g.proof != c.Proof || c.Behalf != BehalfSelf &&
		(g.named(c.Specs[0].Name) == nil || g.byValue() || g.kept) {
		if c.Op == OpRelease && c.Behalf != BehalfSelf {
			m.releaseConverted(c, to)
		}
		return Result{Status: StatusNotHeld}
	}
	r := Result{Status: StatusOK, Grant: g.id, Token: g.first().token}
	if c.Op == OpExtend {
		if g.own != 0 {
			g.own = max(g.own, m.now+Instant(c.MaxHold))
		}
		g.setEnd()
		r.Until, r.Since = g.until, g.guard.since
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
func (m *model) holderOf(ss *modelSession, c *Command) (SessionID, bool) {
	switch c.Behalf {
	case BehalfNobody:
		return 0, true
	case BehalfAnother:
		to := m.sessions[c.For]
		return c.For, to != nil && to.secret == c.Secret
	}
	return ss.id, true
}

func (m *model) grant(id GrantID) *modelGrant {
	for _, g := range m.grants {
		if g.id == id {
			return g
		}
	}
	return nil
}

func tokensOf(names []grantedName) Tokens {
	var list []byte
	for _, n := range names {
		list = binary.AppendUvarint(list, uint64(n.token))
	}
	return Tokens(list)
}
