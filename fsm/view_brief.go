package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A BriefView is for readers that block Apply (see State.PeekAt), such as a dashboard. Each of its
// methods visits a bounded number of objects, whatever clients have created. All other reads need a
// View.
type BriefView struct{ of *View }

// Brief returns v restricted to bounded reads.
func (v *View) Brief() BriefView { return BriefView{v} }

// Now returns the view's machine time.
func (b BriefView) Now() api.Instant { return b.of.now }

// Applied returns the index of the last entry in the view.
func (b BriefView) Applied() api.Index { return b.of.applied }

// Sizes returns the numbers of sessions, held names and waits.
func (b BriefView) Sizes() (sessions, held, waits int) { return b.of.Sizes() }

const (
	// briefGrants is how many grants of one hold a BriefView visits. A hold can have ReentryMax.
	briefGrants = 16
	// briefWaits is how many of a session's waits it visits to find the session's own. A node's
	// session can have hundreds of thousands on behalf of other clients.
	briefWaits = 64
)

// Summary is like View.Lock, but omits WaitChain and Stored, and lists at most listed holders and
// as many waiters. Holds and Waits are still totals. A holder's Count and Expires reflect only its
// first grants.
func (b BriefView) Summary(name string, listed int) api.LockView {
	return b.of.show(name, listed, briefGrants)
}

// Glance is a Summary with one waiter and one holder, and with the lock's value. An exclusive lock
// also lists its second holder, the guest of a manual hold.
func (b BriefView) Glance(name string) api.LockView {
	shown := b.Summary(name, 1)
	if shown.Holds > 1 && shown.Holders[0].Mode == api.Exclusive {
		shown.Holders = b.of.holders(b.of.lock(name), 2, briefGrants, new(session))
	}
	shown.Stored = b.of.storedOf(name)
	return shown
}

// Session returns the names of up to limit of a session's grants, and up to limit of its own waits.
// It omits waits that come after many on behalf of other clients. The result is zero if there is no
// such session.
func (b BriefView) Session(id api.SessionID, limit int) api.SessionView {
	ss, found := b.of.sessions.Get(&session{id: id})
	if !found || id == api.ReservedSession {
		return api.SessionView{}
	}
	page := api.SessionView{Session: id, Label: ss.label}
	grants, last := 0, api.GrantID(0)
	for g := range from(b.of.grants, &grant{session: id}) {
		if g.id != last {
			grants, last = grants+1, g.id
		}
		if g.session != id || grants > limit {
			break
		}
		page.Holds = append(page.Holds, g.name)
	}
	visits := 0
	for w := range from(b.of.parked, &waiter{request: request{sender: id}}) {
		visits++
		if w.sender != id || visits > briefWaits || len(page.Waits) >= limit {
			break
		}
		if w.session == id {
			page.Waits = append(page.Waits, api.WaitView{Specs: w.specs, Waiting: b.of.now.Sub(w.since)})
		}
	}
	return page
}

// Names calls visit for up to limit names in use that sort above after. It returns the last one, or
// "" if there are no more.
func (b BriefView) Names(after string, limit int, visit func(name string, grants, waits uint32)) (last string) {
	for l := range from(b.of.locks, &lock{name: after}) {
		if l.name == after {
			continue
		}
		if limit == 0 {
			return last
		}
		visit(l.name, l.grants, l.waiting)
		last = l.name
		limit--
	}
	return ""
}

// NamesWithPrefix calls visit for up to limit names in use that begin with prefix, in order. It
// reports whether there are more.
func (b BriefView) NamesWithPrefix(prefix string, limit int, visit func(name string, holds, waits uint32)) (more bool) {
	for l := range from(b.of.locks, &lock{name: prefix}) {
		if !strings.HasPrefix(l.name, prefix) {
			break
		}
		if limit == 0 {
			return true
		}
		visit(l.name, l.holds, l.waiting)
		limit--
	}
	return false
}

// NameCount returns the number of names in use.
func (b BriefView) NameCount() int { return b.of.locks.Len() }

// Disconnected reports whether the connection of a session's client has ended, and the client has
// not attached again.
func (b BriefView) Disconnected(id api.SessionID) bool {
	ss, found := b.of.sessions.Get(&session{id: id})
	return found && ss.detached
}

// Sessions is View.Sessions.
func (b BriefView) Sessions(after api.SessionID, limit int, visit func(api.SessionSummary)) (last api.SessionID) {
	return b.of.Sessions(after, limit, visit)
}

// Sessions calls visit for up to limit sessions with IDs above after. It returns the last ID, or 0
// if there are no more.
func (v *View) Sessions(after api.SessionID, limit int, visit func(api.SessionSummary)) (last api.SessionID) {
	for ss := range from(v.sessions, &session{id: after + 1}) {
		if limit == 0 {
			return last
		}
		visit(api.SessionSummary{
			ID: ss.id, Label: ss.label, Identity: ss.identity.Title(), Holds: ss.grants, Waits: ss.waiting, TTL: ss.ttl,
			Left: ss.deadline.Sub(v.now),
		})
		last = ss.id
		limit--
	}
	return 0
}

// Queues calls visit for up to limit names that have waiters and sort above after, with how long
// the first waiter has waited. It returns the last name, or "" if there are no more.
func (b BriefView) Queues(after string, limit int, visit func(name string, waits api.Duration)) (last string) {
	for ; limit > 0; limit-- {
		found := ""
		// the next possible name
		for e := range from(b.of.queues, &queueEntry{waiter: &waiter{}, spec: &api.LockSpec{Name: after + "\x00"}}) {
			found = e.spec.Name
			visit(found, b.of.now.Sub(e.waiter.since))
			break
		}
		if found == "" {
			return ""
		}
		after = found
	}
	return after
}
