package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/quota"
)

// These views let operators see which client uses how much, and evict it.

// A ClientView is one session in a listing.
type ClientView struct {
	SessionSummary
	Age Duration
	// HoldNames and WaitNames are the first few names that the session holds and waits for.
	HoldNames, WaitNames []string
}

// A ClientFilter selects the sessions to list.
type ClientFilter struct {
	Identity string // "" matches any
	Label    string // a substring; "" matches any
}

// clientNamesMax is how many names a listing shows per session.
const clientNamesMax = 3

// Clients returns up to limit matching sessions with IDs above after, examining at most visits
// sessions. last is where to continue, or 0 if there are no more.
func (v *View) Clients(f ClientFilter, after SessionID, limit, visits int) (page []ClientView, last SessionID) {
	last = v.Sessions(after, visits, func(g SessionSummary) {
		if len(page) < limit && (f.Identity == "" || f.Identity == g.Identity) && strings.Contains(g.Label, f.Label) {
			page = append(page, ClientView{SessionSummary: g})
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

// An IdentityView is one identity's usage of each limited resource.
type IdentityView struct {
	Name   string
	Quotas []quota.Quota
}

// Identities returns up to limit identities whose names sort above after.
func (v *View) Identities(after string, limit int) (page []IdentityView) {
	for a := range from(v.accounts, &quota.Account{Identity: &identity{Name: after + "\x00"}}) {
		if len(page) == limit {
			break
		}
		page = append(page, IdentityView{a.Identity.Name, a.Quotas(&v.total)})
	}
	return page
}

// A SessionlessHold is a hold of a client without a session.
type SessionlessHold struct {
	Name  string
	Token Token
}

// SessionlessHolds calls visit for each of an identity's sessionless holds, until visit returns
// false.
func (v *View) SessionlessHolds(name string, visit func(SessionlessHold) bool) {
	for g := range from(v.grants, &grant{session: ReservedSession}) {
		if g.session != ReservedSession || g.identity.Title() == name && !visit(SessionlessHold{g.name, g.token}) {
			return
		}
	}
}

// A SessionlessWait identifies a sessionless client's wait by the acquire that a node sent for it.
type SessionlessWait struct {
	Session SessionID // of the node
	Seq     Seq
}

// SessionlessWaits calls visit for each of an identity's sessionless waits, until visit returns
// false.
func (v *View) SessionlessWaits(name string, visit func(SessionlessWait) bool) {
	for w := range from(v.parked, &waiter{}) {
		if w.session == ReservedSession && !w.isEtcdKey() && w.identity.Title() == name &&
			!visit(SessionlessWait{w.sender, w.seq}) {
			return
		}
	}
}
