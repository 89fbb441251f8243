package fsm

import "math"

// A SessionView is what one session holds and waits for, for a process that resumes it.
type SessionView struct {
	Session     SessionID
	Incarnation Incarnation
	Seen        EventID // the last acknowledged event
	Label       string
	TTL         Duration
	Expires     Duration // until the session expires unless renewed
	Grants      []GrantView
	Waits       []WaitView
}

// A GrantView is one of a session's grants, which can cover several names.
type GrantView struct {
	Grant GrantID
	Seq   Seq // of the acquire; 0 if another session sent it on behalf of this one
	Owner string
	Until Instant // when its MaxHold ends; 0 means never
	Since Instant // see Result.Since
	Names []HeldView
	Run   RunView // zero unless it is for a job
}

// A RunView is what a client needs to report the run of a grant.
type RunView struct {
	Job     string
	Token   Token
	Running Duration
}

// A HeldView is one name of a grant. GrantView.Names is sorted by name, not in request order.
type HeldView struct {
	LockSpec
	Token Token
}

// A WaitView is a waiting acquire.
type WaitView struct {
	Seq      Seq
	Owner    string
	Specs    []LockSpec
	Need     uint32  // see Command.Need
	Converts GrantID // see Command.Converts
	MaxHold  Duration
	MinHold  Duration
	Job      string // that the grant will run, or ""
	Waiting  Duration
	Deadline Instant // when the wait times out; 0 means never
}

// Session returns a page of up to limit items: the session's grants with IDs above afterGrant, then
// its waits with seqs above afterWait. more reports whether others follow. found is false if there
// is no such session.
func (v *View) Session(
	id SessionID, afterGrant GrantID, afterWait Seq, limit int,
) (page SessionView, more, found bool) {
	page, found = v.sessionHead(id)
	if !found {
		return page, false, false
	}
	page.Grants, more = v.grantsOf(id, afterGrant, limit)
	if !more {
		page.Waits, more = v.waitsOf(id, afterWait, limit-len(page.Grants), math.MaxInt)
	}
	v.addRuns(id, page.Grants)
	return page, more, true
}

// addRuns sets the runs of a session's grants. Only a State indexes runs by grant.
func (v *View) addRuns(id SessionID, grants []GrantView) {
	if len(grants) == 0 {
		return
	}
	runs := make(map[GrantID]RunView)
	for j := range v.jobs.Ascend {
		for _, r := range j.Runs {
			if r.grant.Session == id {
				runs[r.grant.Grant] = RunView{Job: j.Name, Token: r.Token, Running: v.now.Sub(r.Started.At)}
			}
		}
	}
	for i := range grants {
		grants[i].Run = runs[grants[i].Grant]
	}
}

// sessionHead returns a session's view without its grants and waits.
func (v *View) sessionHead(id SessionID) (page SessionView, found bool) {
	ss, found := v.sessions.Get(&session{id: id})
	if !found || id == ReservedSession {
		return SessionView{}, false
	}
	return SessionView{
		Session: id, Incarnation: ss.incarnation, Seen: ss.seen, Label: ss.label,
		TTL: ss.ttl, Expires: ss.deadline.Sub(v.now),
	}, true
}

// grantsOf returns up to limit of a session's grants with IDs above after. more reports whether
// others follow.
func (v *View) grantsOf(id SessionID, after GrantID, limit int) (page []GrantView, more bool) {
	for g := range from(v.grants, &grant{session: id, id: after + 1}) {
		if g.session != id {
			break
		}
		last := len(page) - 1
		if last < 0 || page[last].Grant != g.id {
			if len(page) >= limit {
				return page, true
			}
			page = append(page, GrantView{Grant: g.id, Seq: g.seq, Owner: g.owner, Until: g.until, Since: g.basis()})
			last++
		}
		page[last].Names = append(page[last].Names, v.heldView(g))
	}
	return page, false
}

// waitsOf returns up to limit of a session's own waits with seqs above after, examining at most
// visits of the waits it has sent. more reports whether others follow.
func (v *View) waitsOf(id SessionID, after Seq, limit, visits int) (page []WaitView, more bool) {
	for w := range from(v.parked, &waiter{request: request{sender: id, seq: after + 1}}) {
		visits--
		switch {
		case w.sender != id:
			return page, false
		case visits < 0:
			return page, true
		case w.session != id: // on behalf of another session
			continue
		case len(page) >= limit:
			return page, true
		}
		page = append(page, WaitView{
			Seq: w.seq, Owner: w.owner, Specs: w.specs, Need: w.need, Converts: w.converts, MaxHold: w.maxHold,
			MinHold: w.minHold,
			Waiting: v.now.Sub(w.since), Deadline: w.deadline,
		})
		if w.run != nil {
			page[len(page)-1].Job = w.run.Name
		}
	}
	return page, false
}

// Proves reports whether secret, hashed as in commands, is the session's secret.
func (v *View) Proves(id SessionID, secret Secret) bool {
	ss, found := v.sessions.Get(&session{id: id})
	return found && id != ReservedSession && ss.secret == secret
}

func (v *View) heldView(g *grant) HeldView {
	l := v.locks.get(g.name)
	return HeldView{
		LockSpec: LockSpec{Name: g.name, Kind: l.kind, Mode: g.mode, Permits: g.permits, Limit: g.limit},
		Token:    g.token,
	}
}
