package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A historyChecker sees every entry once, with the outcomes of the first replica, and checks them
// against the guarantees.
type historyChecker struct {
	sim        *simulation
	grantedFor map[api.SessionID][]api.GrantID // by other sessions
	ended      map[api.SessionID]bool
	ttl        map[api.SessionID]api.Duration
	renewedAt  map[api.SessionID]api.Instant
	answers    map[commandID]api.Result
	abandoned  map[commandID]bool
	queued     map[commandID]api.Command // acquires
	acquireOf  map[api.GrantID]commandID
	grantOf    map[commandID]api.GrantID
	keys       map[api.GrantID]api.Nonce
	kept       map[api.Nonce]api.GrantID // of the remembered keys
	refused    map[api.Nonce]bool        // keys whose client was rejected the lock
	holdOf     map[api.Token]string      // name, session and owner
	lastToken  api.Token
	deadlines  map[api.GrantID]api.Instant // the latest one that completed
	secrets    map[api.SessionID]api.Secret
	lastEvent  map[api.SessionID]api.EventID
	behind     time.Duration // the most by which an entry's machine time has lagged its stamp's real time
}

// A commandID identifies a command.
type commandID struct {
	session api.SessionID
	seq     api.Seq
}

func newHistoryChecker(sim *simulation) *historyChecker {
	return &historyChecker{
		sim: sim, grantedFor: map[api.SessionID][]api.GrantID{}, ended: map[api.SessionID]bool{},
		ttl: map[api.SessionID]api.Duration{}, renewedAt: map[api.SessionID]api.Instant{},
		answers: map[commandID]api.Result{}, abandoned: map[commandID]bool{}, queued: map[commandID]api.Command{},
		acquireOf: map[api.GrantID]commandID{}, grantOf: map[commandID]api.GrantID{}, keys: map[api.GrantID]api.Nonce{},
		kept: map[api.Nonce]api.GrantID{}, refused: map[api.Nonce]bool{},
		holdOf: map[api.Token]string{}, lastEvent: map[api.SessionID]api.EventID{},
		deadlines: map[api.GrantID]api.Instant{}, secrets: map[api.SessionID]api.Secret{},
	}
}

func (h *historyChecker) checkEntry(s *fsm.State, r *logEntry, e *fsm.Entry, out []api.Outcome) {
	if err := s.Check(); err != nil {
		h.sim.fail("entry %d: %v", r.index, err)
	}
	h.checkTime(s, r)
	for i := range e.Commands { // a session with a command in the entry is renewed before anything expires
		if c := &e.Commands[i]; c.Op.BySession() {
			h.renewedAt[c.Session] = s.Now()
		}
	}
	answered := 0
	for i := range out {
		o := &out[i]
		h.sim.logf("   entry %d: %v %d#%d at %d: %v g%d t%d %v", r.index, o.Kind, o.Key.Session,
			o.Key.Seq, o.Pos, o.Result.Status, o.Result.Grant, o.Result.Token&(1<<48-1), o.Event)
		switch o.Kind {
		case api.OutcomeResponse:
			answered++
			h.checkAnswer(s, &e.Commands[o.Pos], o)
		case api.OutcomeGranted:
			if o.Event == h.lastEvent[o.Key.Session]+1 {
				h.checkWaitEnd(commandID{o.Key.Session, o.Key.Seq}, &o.Result)
			}
			h.lastEvent[o.Key.Session] = max(h.lastEvent[o.Key.Session], o.Event)
		case api.OutcomeLoss, api.OutcomeRecall:
			h.lastEvent[o.Key.Session] = max(h.lastEvent[o.Key.Session], o.Event)
			h.sim.checkLocalLeaseEnded(o)
		case api.OutcomeEnded:
			h.sim.checkLocalLeaseEnded(o)
			h.checkSessionEnd(s, o)
		}
	}
	if answered != len(e.Commands) {
		h.sim.fail("entry %d has %d commands and %d answers", r.index, len(e.Commands), answered)
	}
}

// checkTime checks step 2 of docs/internals/leases.md: once an entry is stamped, machine time
// advances from that entry's no faster than real time.
func (h *historyChecker) checkTime(s *fsm.State, r *logEntry) {
	now := time.Duration(s.Now())
	if gained := h.behind - (h.sim.now - now); gained > 0 {
		h.sim.fail("entry %d: machine time has gained %v on real time", r.index, gained)
	}
	h.behind = max(h.behind, r.stamped-now)
}

func (h *historyChecker) checkAnswer(s *fsm.State, c *api.Command, o *api.Outcome) {
	r := &o.Result
	if o.Key != c.Key() {
		h.sim.fail("the answer to %+v is %+v", c, o)
	}
	switch {
	case c.Op == api.OpOpen && r.Status == api.StatusOK:
		if h.ttl[r.Session] == 0 {
			h.ttl[r.Session] = c.TTL
			h.secrets[r.Session] = c.Secret
		}
		h.renewedAt[r.Session] = s.Now()
	case !c.Op.BySession():
	case r.Status == api.StatusSessionGone:
		if !h.ended[c.Session] {
			h.sim.fail("session %d is gone, but it has not ended", c.Session)
		}
	case o.Key.Class == api.ClassSeq:
		h.checkNumbered(c, r)
	}
}

// checkNumbered checks that a command takes effect at most once, and always gets the same response.
// Only the first one says who is in a deadlock, or in the way.
func (h *historyChecker) checkNumbered(c *api.Command, r *api.Result) {
	kept := *r
	kept.DropCycle()
	kept.DropBlocker()
	r = &kept
	n := commandID{c.Session, c.Seq}
	before, known := h.answers[n]
	before.DropCycle() // the first one can be an event
	before.DropBlocker()
	switch {
	case r.Status == api.StatusOldSeq:
	case h.abandoned[n]:
		if r.Status != api.StatusAbandoned {
			h.sim.fail("%v was abandoned, but is answered %v", n, r.Status)
		}
	case known:
		if *r != before {
			h.sim.fail("%v was answered %+v before, and is answered %+v now", n, before, *r)
		}
	case r.Status == api.StatusQueued:
		acquire := *c
		acquire.Specs = slices.Clone(c.Specs)
		h.queued[n] = acquire
	default:
		h.answers[n] = *r
		if c.Op == api.OpAbandon && r.Status == api.StatusOK {
			h.abandoned[commandID{c.Session, c.Target}] = true
		}
		if c.Op == api.OpAcquire && r.Status == api.StatusOK {
			h.checkGrant(n, c, r)
		}
		if c.Op == api.OpAcquire && r.Status == api.StatusNotHeld && h.kept[c.Nonce] == 0 && !h.refused[c.Nonce] {
			h.sim.fail("%v is answered as a late copy, but its key %v never had a grant, nor was it refused", n, c.Nonce)
		}
		if c.Op == api.OpAcquire && (r.Status == api.StatusBusy || r.Status == api.StatusDeadlock) {
			h.refuse(c)
		}
		if c.Op == api.OpExtend && r.Status == api.StatusOK {
			h.checkDeadline(r)
		}
		if c.Op == api.OpWrite && r.Status == api.StatusOK {
			h.checkWrite(n, &c.Writes[0], r)
		}
	}
}

// checkWrite checks that a key was what its program has seen, and that its new value has a new
// token.
func (h *historyChecker) checkWrite(n commandID, w *api.Write, r *api.Result) {
	if w.Token != 0 && !strings.HasPrefix(h.holdOf[w.Token], holdText(w.Name, api.ReservedSession, "")) {
		h.sim.fail("%v writes the key of %q", n, h.holdOf[w.Token])
	}
	if r.Token != 0 {
		if r.Token <= h.lastToken {
			h.sim.fail("%v gets token %d after %d", n, r.Token, h.lastToken)
		}
		h.lastToken, h.holdOf[r.Token] = r.Token, holdText(w.Name, api.ReservedSession, w.Value)
	}
}

// checkDeadline checks that a grant's deadline never moves to an earlier time.
func (h *historyChecker) checkDeadline(r *api.Result) {
	if r.Until < h.deadlines[r.Grant] {
		h.sim.fail("the deadline of grant %d moves from %d to %d", r.Grant, h.deadlines[r.Grant], r.Until)
	}
	h.deadlines[r.Grant] = r.Until
}

// checkWaitEnd checks the event for the end of a wait, which is the response to its acquire from
// then on.
func (h *historyChecker) checkWaitEnd(n commandID, r *api.Result) {
	if r.Status == api.StatusAbandoned {
		return // the event of an earlier entry, abandoned since
	}
	c, queued := h.queued[n]
	if _, known := h.answers[n]; known || !queued || h.abandoned[n] {
		h.sim.fail("%v ends with %v, but did not wait", n, r.Status)
	}
	h.answers[n] = *r
	switch r.Status {
	case api.StatusOK:
		h.checkGrant(n, &c, r)
	case api.StatusTimeout, api.StatusDeadlock, api.StatusBusy:
		h.refuse(&c)
	default:
	}
}

// refuse records that an acquire's client was rejected the lock.
func (h *historyChecker) refuse(c *api.Command) {
	if c.Nonce == c.Nonce.Remembered() {
		h.refused[c.Nonce] = true
	}
}

// checkGrant checks that an acquire has one grant, that tokens increase, and that a token always
// belongs to the same hold.
func (h *historyChecker) checkGrant(n commandID, c *api.Command, r *api.Result) {
	if by, known := h.acquireOf[r.Grant]; known && (c.Nonce == (api.Nonce{}) || h.keys[r.Grant] != c.Nonce) {
		h.sim.fail("grant %d belongs to %v and %v", r.Grant, by, n)
	} else if known {
		return // a retry with the same key
	}
	if g, known := h.grantOf[n]; known {
		h.sim.fail("%v has the grants %d and %d", n, g, r.Grant)
	}
	h.acquireOf[r.Grant] = n
	h.grantOf[n] = r.Grant
	h.keys[r.Grant] = c.Nonce
	if c.Nonce == c.Nonce.Remembered() {
		if h.refused[c.Nonce] {
			h.sim.fail("%v has grant %d, but the key %v was refused", n, r.Grant, c.Nonce)
		}
		if g, known := h.kept[c.Nonce]; known {
			h.sim.fail("the key %v of %v has the grants %d and %d", c.Nonce, n, g, r.Grant)
		}
		h.kept[c.Nonce] = r.Grant
	}
	h.checkDeadline(r)
	holder := c.Session
	if c.Behalf != api.BehalfSelf {
		holder = c.For
	}
	if c.Behalf == api.BehalfAnother && c.Secret != h.secrets[holder] {
		h.sim.fail("%v acquires for session %d with a wrong secret", n, holder)
	}
	if c.Behalf == api.BehalfAnother {
		h.grantedFor[holder] = append(h.grantedFor[holder], r.Grant)
	}
	tokens := append([]api.Token{r.Token}, r.Rest.All()...)
	if len(tokens) != len(c.Specs) {
		h.sim.fail("%d tokens for %d names", len(tokens), len(c.Specs))
	}
	for i, t := range tokens {
		hold := holdText(c.Specs[i].Name, holder, c.Owner)
		switch known := h.holdOf[t]; {
		case known == "" && t > h.lastToken:
			h.lastToken, h.holdOf[t] = t, hold
		case known != hold || c.Specs[i].Kind == api.KindSemaphore:
			h.sim.fail("token %d belongs to %s and %q; the last token was %d", t, hold, known, h.lastToken)
		}
	}
}

func holdText(name string, by api.SessionID, owner string) string {
	return fmt.Sprintf("%s by s%d/%s", name, by, owner)
}

// checkSessionEnd checks that a session does not expire before its TTL has passed since the last
// renewal.
func (h *historyChecker) checkSessionEnd(s *fsm.State, o *api.Outcome) {
	id := o.Key.Session
	h.ended[id] = true
	if due := h.renewedAt[id].Add(h.ttl[id]); o.Result.Status == api.StatusSessionGone && s.Now() < due {
		h.sim.fail("session %d expired at %d, before its deadline %d", id, s.Now(), due)
	}
}
