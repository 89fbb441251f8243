package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/quota"
)

// What follows is for operators, who want to know which client uses how much, and to end it.

// A ClientView is one session in a list.
type ClientView struct {
	SessionSummary
	Age Duration
	// HoldNames and WaitNames are the first names that it holds and waits for.
	HoldNames, WaitNames []string
}

// A ClientFilter says which sessions to list.
type ClientFilter struct {
	Identity string // "" is any
	Label    string // a part of it; "" is any
}

// clientNamesMax is how many names a list shows of one session.
const clientNamesMax = 3

// Clients returns at most limit sessions after one, and the last session that it has checked, out of at most visits; 0 if there are no more.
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
			c.WaitNames = append(c.WaitNames, w.wants[0].Name)
		}
	}
	return page, last
}

// An IdentityView is what one identity has of each limited resource.
type IdentityView struct {
	Name   string
	Quotas []quota.Quota
}

// Identities returns at most limit identities after one, by name.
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

// SessionlessHolds calls visit with what an identity holds without a session, until that returns false.
func (v *View) SessionlessHolds(name string, visit func(SessionlessHold) bool) {
	for g := range from(v.grants, &grant{session: ReservedSession}) {
		if g.session != ReservedSession || g.identity.Title() == name && !visit(SessionlessHold{g.name, g.token}) {
			return
		}
	}
}

// A SessionlessWait is a wait of a client without a session, by the acquire that a node has sent for it.
type SessionlessWait struct {
	Session SessionID // of the node
	Seq     Seq
}

// SessionlessWaits visits the waits that an identity has without a session, until visit returns false.
func (v *View) SessionlessWaits(name string, visit func(SessionlessWait) bool) {
	for w := range from(v.parked, &waiter{}) {
		if w.session == ReservedSession && !w.isPlace() && w.identity.Title() == name && !visit(SessionlessWait{w.sender, w.seq}) {
			return
		}
	}
}
