package fsm

// A BriefView is for readers that delay entries (see State.PeekAt), such as a dashboard. It only has reads that visit a
// bounded number of objects, whatever clients have set up. Everything else needs a View.
type BriefView struct{ of *View }

// Brief returns the reads of v that are brief.
func (v *View) Brief() BriefView { return BriefView{v} }

// Now is the machine time of the view.
func (b BriefView) Now() Instant { return b.of.now }

// Applied is the last entry in the view.
func (b BriefView) Applied() Index { return b.of.applied }

// Sizes are the numbers of sessions, of names that are held, and of places in queues.
func (b BriefView) Sizes() (sessions, held, waits int) { return b.of.Sizes() }

const (
	// briefGrants is how many grants of one hold a BriefView visits. A client can enter a lock ReentryMax times.
	briefGrants = 16
	// briefWaits is how many waits of a session it visits to find the session's own. The others are
	// for clients without a session, and there may be hundreds of thousands.
	briefWaits = 64
)

// Summary is View.Lock without Why and Stored, and with at most listed holders, and as many waiters. Holds and Waits are
// the numbers of all. The Count and Expires of a holder follow from its first grants.
func (b BriefView) Summary(name string, listed int) LockView {
	return b.of.show(name, listed, briefGrants)
}

// Session returns the first grants of a session, and its first waits, at most limit of each. Waits that follow many for
// other clients are left out. There are none if there is no such session.
func (b BriefView) Session(id SessionID, limit int) SessionView {
	page, _ := b.of.sessionHead(id)
	page.Grants, _ = b.of.grantsOf(id, 0, limit)
	page.Waits, _ = b.of.waitsOf(id, 0, limit, briefWaits)
	return page
}

// Names calls visit with the number of grants and of waiters of the first limit names in use after
// one. It returns the last of these names; "" if there are no more.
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

// A SessionSummary is what a session has, and when it ends.
type SessionSummary struct {
	ID           SessionID
	Label        string
	Identity     string // that it belongs to: see Command.Identity
	Holds, Waits uint32 // the number of names that it holds, and of its places in queues
	TTL          Duration
	Left         Duration // until it ends, if it is not renewed; less than nothing if that is overdue
}

// Sessions is View.Sessions.
func (b BriefView) Sessions(after SessionID, limit int, visit func(SessionSummary)) (last SessionID) {
	return b.of.Sessions(after, limit, visit)
}

// Sessions calls visit with the first limit sessions after one. It returns the last of these; 0 if there are no more.
func (v *View) Sessions(after SessionID, limit int, visit func(SessionSummary)) (last SessionID) {
	for ss := range from(v.sessions, &session{id: after + 1}) {
		if limit == 0 {
			return last
		}
		visit(SessionSummary{ID: ss.id, Label: ss.label, Identity: ss.identity.Title(), Holds: ss.grants, Waits: ss.waiting, TTL: ss.ttl, Left: ss.deadline.Sub(v.now)})
		last = ss.id
		limit--
	}
	return 0
}

// Queues calls visit with the first limit names after one that somebody waits for, and for how long
// the first in the queue has. It returns the last of these names; "" if there are no more.
func (b BriefView) Queues(after string, limit int, visit func(name string, waits Duration)) (last string) {
	for ; limit > 0; limit-- {
		found := ""
		for e := range from(b.of.queues, &queueEntry{waiter: &waiter{}, want: &LockSpec{Name: after + "\x00"}}) { // the next possible name
			found = e.want.Name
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
