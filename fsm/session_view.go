package fsm

import (
	"math"

	"github.com/lockd-io/lockd/fsm/api"
)

// Session returns a page of up to limit items: the session's grants with IDs above afterGrant, then
// its waits with seqs above afterWait. more reports whether others follow. found is false if there
// is no such session.
func (v *View) Session(
	id api.SessionID, afterGrant api.GrantID, afterWait api.Seq, limit int,
) (page api.SessionView, more, found bool) {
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
func (v *View) addRuns(id api.SessionID, grants []api.GrantView) {
	if len(grants) == 0 {
		return
	}
	runs := make(map[api.GrantID]api.RunView)
	for j := range v.jobs.Ascend {
		for _, r := range j.Runs {
			if r.grant.Session == id {
				runs[r.grant.Grant] = api.RunView{Job: j.Name, Token: r.Token, Running: v.now.Sub(r.Started.At), Slot: r.Slot.At}
			}
		}
	}
	for i := range grants {
		grants[i].Run = runs[grants[i].Grant]
	}
}

// sessionHead returns a session's view without its grants and waits.
func (v *View) sessionHead(id api.SessionID) (page api.SessionView, found bool) {
	ss, found := v.sessions.Get(&session{id: id})
	if !found || id == api.ReservedSession {
		return api.SessionView{}, false
	}
	return api.SessionView{
		Session: id, Incarnation: ss.incarnation, Seen: ss.seen, Label: ss.label,
		TTL: ss.ttl, Expires: ss.deadline.Sub(v.now),
	}, true
}

// grantsOf returns up to limit of a session's grants with IDs above after. more reports whether
// others follow.
func (v *View) grantsOf(id api.SessionID, after api.GrantID, limit int) (page []api.GrantView, more bool) {
	for g := range from(v.grants, &grant{session: id, id: after + 1}) {
		if g.session != id {
			break
		}
		last := len(page) - 1
		if last < 0 || page[last].Grant != g.id {
			if len(page) >= limit {
				return page, true
			}
			page = append(page, api.GrantView{Grant: g.id, Seq: g.seq, Owner: g.owner, Until: g.until, Since: g.basis()})
			last++
		}
		page[last].Names = append(page[last].Names, v.heldView(g))
	}
	return page, false
}

// waitsOf returns up to limit of a session's own waits with seqs above after, examining at most
// visits of the waits it has sent. more reports whether others follow.
func (v *View) waitsOf(id api.SessionID, after api.Seq, limit, visits int) (page []api.WaitView, more bool) {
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
		page = append(page, api.WaitView{
			Seq: w.seq, Owner: w.owner, Specs: w.specs, Need: w.need, Converts: w.converts, MaxHold: w.maxHold,
			MinHold: w.minHold,
			Waiting: v.now.Sub(w.since), Deadline: w.deadline,
		})
		if w.run != nil {
			page[len(page)-1].Job = w.run.name
		}
	}
	return page, false
}

// Proves reports whether secret, hashed as in commands, is the session's secret.
func (v *View) Proves(id api.SessionID, secret api.Secret) bool {
	ss, found := v.sessions.Get(&session{id: id})
	return found && id != api.ReservedSession && ss.secret == secret
}

func (v *View) heldView(g *grant) api.HeldView {
	l := v.locks.get(g.name)
	return api.HeldView{
		LockSpec: api.LockSpec{Name: g.name, Kind: l.kind, Mode: g.mode, Permits: g.permits, Limit: g.limit},
		Token:    g.token,
	}
}
