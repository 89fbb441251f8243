package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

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
