package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Watch turns the recording of changes on or off from the next entry. The setting is not
// replicated.
func (s *State) Watch(on bool) { s.watched = on }

// Changes returns the last entry's changes, in order. They are valid until the next Apply.
func (s *State) Changes() []api.Change { return s.changes }

// labelOf returns a session's label, even while the session is ending.
func (s *State) labelOf(id api.SessionID) string {
	if ss := s.session(id); ss != nil {
		return ss.label
	}
	return s.endedLabel(id)
}

// noteGrant records a change to one name of a grant.
func (s *State) noteGrant(kind api.ChangeKind, g *grant, why api.Status) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: g.name, Session: g.session, Label: s.labelOf(g.session),
			Owner: g.holder().shown(), ByValue: g.kind == holderValue,
			Mode: g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until,
		})
		if g.session == api.ReservedSession {
			last := &s.changes[len(s.changes)-1]
			last.Identity, last.Alias = g.identity.Title(), s.aliasOf(g.holder())
		}
	}
}

// aliasOf returns api.Change.Alias. It takes no steps.
func (s *State) aliasOf(h holder) string {
	switch h.kind {
	case holderKey:
		return etcdLabel(s.space.LeaseOf(h.owner))
	case holderNobody:
		return codec.MinHoldLabel
	default:
		return ""
	}
}

// noteLine records that a waiter might have left or joined a lock's line.
func (s *State) noteLine(l *lock) {
	if s.watched && l.holds == 0 {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeLine, Name: l.name, Unheld: true,
		})
	}
}

// noteMessage records a message published on a channel.
func (s *State) noteMessage(w *api.Write) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeMessage,
			Name: strings.Clone(w.Name), Message: strings.Clone(w.Value), // do not pin the entry
		})
	}
}

// noteStore records that a grant has stored or deleted its lock's value.
func (s *State) noteStore(g *grant) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeStored, Name: g.name, Token: g.token,
		})
	}
}

// noteWait records a change to a wait, once for each name.
func (s *State) noteWait(kind api.ChangeKind, w *waiter, why api.Status) {
	if !s.watched {
		return
	}
	label := s.labelOf(w.session)
	for i := range w.specs {
		spec := &w.specs[i]
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: spec.Name, Session: w.session, Label: label,
			Owner: w.shown(), Alias: s.aliasOf(w.holder),
			Mode: spec.Mode, Permits: spec.Permits, Turn: w.turn,
		})
	}
}

// noteUnheld completes the changes that noteWait has just recorded.
func (s *State) noteUnheld(w *waiter) {
	for i := 0; s.watched && i < len(w.specs); i++ {
		c := &s.changes[len(s.changes)-1-i]
		c.Unheld = s.lock(c.Name).holds == 0
	}
}

// noteRewritten completes the changes to a name's value hold that were recorded from a position on.
func (s *State) noteRewritten(from int, name string) {
	for i := from; i < len(s.changes); i++ {
		c := &s.changes[i]
		c.Rewritten = c.ByValue && c.Name == name
	}
}

// Timings describes the waits and holds that one entry has ended, in machine time. Like changes,
// they are not replicated and take no steps.
type Timings struct {
	// Granted counts the requests that were granted, with or without a wait.
	Granted int
	// Waits has the time in the queue for each of those that waited.
	Waits []api.Duration
	// Holds has one duration for each name that a holder no longer occupies. A hold includes its
	// re-entries, its conversions and its MinHold.
	Holds []api.Duration
}

// Timings returns the last entry's timings. They are valid until the next Apply.
func (s *State) Timings() Timings { return s.timings }

func (t *Timings) reset() { *t = Timings{Waits: t.Waits[:0], Holds: t.Holds[:0]} }

// An UnservedWait is a wait that has timed out, or that its client has ended, while others held the
// name. Like a change, it is not replicated and takes no steps.
type UnservedWait struct {
	Name   string
	Owner  string // for an etcd client, its key
	Waited api.Duration
	// Converts is the waiter's own grant, if it has tried to upgrade that.
	Converts api.GrantID
	// ByKey means that an etcd client has waited.
	ByKey bool
	// Plain means that it was for this one mutex, and kept no other lock held (Command.Detect).
	Plain bool
}

// Unserved returns the waits that the last entry has ended unserved, once for each name that has
// blocked them. It omits jobs' ticks and requests for manual holds. The result is empty unless the
// state is watched, and is valid until the next Apply.
func (s *State) Unserved() []UnservedWait { return s.unserved }

// noteUnserved records a wait that is about to be withdrawn.
func (s *State) noteUnserved(w *waiter, why api.Status) {
	if !s.watched || w.manual != nil || !s.gaveUp(w, why) {
		return
	}
	if w.run != nil && isJob(s.job(w.run.Name()), w.run.RunTerms) {
		return
	}
	for i := range w.specs {
		spec := &w.specs[i]
		l := s.lock(spec.Name)
		// A reader that fits is blocked too, through the writer ahead of it. But a wait for several
		// names can be blocked by any other of them.
		hasRoom := l.fits(spec.Mode, spec.Permits, spec.Limit) || s.reenters(l, &w.holder, spec.Mode)
		if l.holds == 0 || hasRoom && len(w.specs) > 1 {
			continue
		}
		s.unserved = append(s.unserved, UnservedWait{
			Name: spec.Name, Owner: w.owner, Waited: s.now.Sub(w.since), Converts: w.converts, ByKey: w.isKeyspaceKey(),
			Plain: len(w.specs) == 1 && spec.Mode == api.Exclusive && !w.detect,
		})
	}
}

// isJob reports whether a run is a job's, and not only recorded, as that of a plain "lockd run" is.
// j can be nil.
func isJob(j *jobs.Job, terms api.RunTerms) bool {
	return !terms.HistoryOnly || j != nil && j.Expect != 0
}

// gaveUp distinguishes a client that has stopped waiting from a request that was refused, or whose
// duplicate was granted, and from a client that has crashed, as a healthy holder's standby can.
func (s *State) gaveUp(w *waiter, why api.Status) bool {
	switch why {
	case api.StatusTimeout, api.StatusAbandoned:
		return true
	case api.StatusOK: // also the reason of a session that its client has closed
		return s.session(w.sender) == nil || s.session(w.session) == nil
	default:
		return false
	}
}

// A Grant is one name of a grant, with the hold that it belongs to.
type Grant struct {
	ID api.GrantID
	// Holder has no Count, and nothing about its expiry or recalls.
	Holder api.HolderView
	// Leads means that it is an etcd key that an election has put. Unlike a mutex's, such a key
	// has a value.
	Leads bool
}

// A GrantCursor is a position among a name's grants. The zero value is the start.
type GrantCursor struct {
	holder holder
	id     api.GrantID
}

// GrantsOlderThan examines up to limit of a name's grants, starting at a cursor, and calls visit
// for those whose hold has lasted for at least age. It returns the next cursor, or zero at the end.
func (b BriefView) GrantsOlderThan(
	name string, age api.Duration, at GrantCursor, limit int, visit func(Grant),
) (next GrantCursor) {
	l := b.of.lock(name)
	if l == nil {
		return next
	}
	l.holders.each(&grant{session: at.holder.session, kind: at.holder.kind, owner: at.holder.owner, id: at.id},
		func(g *grant) bool {
			if limit == 0 {
				next = GrantCursor{g.holder(), g.id}
				return false
			}
			limit--
			if b.of.now.Sub(g.since) >= age {
				visit(b.of.showGrant(g))
			}
			return true
		})
	return next
}

func (v *View) showGrant(g *grant) Grant {
	by := g.holder()
	label, _ := v.client(&by, new(session))
	shown := Grant{ID: g.id, Holder: api.HolderView{
		Session: g.session, Label: label, Identity: g.identity.Title(), Owner: by.shown(), Mode: g.mode,
		Permits: g.permits, Token: g.token, Held: v.now.Sub(g.since),
	}}
	switch {
	case g.kind == holderValue:
		shown.Holder.ByValue, shown.Holder.Value, shown.Holder.Manual = true, g.owner, g.isManual()
	case g.kind == holderKey && g.owner != g.name:
		found, _ := v.space.Get(keyspace.Interval{Key: g.owner}, new(keyspace.Range))
		shown.Leads = len(found.Pairs) > 0 && found.Pairs[0].Value != ""
	}
	return shown
}

// RunningGrants calls visit for the grant of each current run of up to limit jobs that sort above
// after, except runs that are only recorded (api.RunTerms.HistoryOnly). It returns the last job's
// name, or "" if there are no more.
func (b BriefView) RunningGrants(after string, limit int, visit func(api.GrantID)) (last string) {
	for j := range from(b.of.jobs, &jobs.Job{Name: after + "\x00"}) {
		if limit == 0 {
			return last
		}
		for _, r := range j.Runs {
			if r.Grant.Grant != 0 && isJob(j, r.RunTerms) {
				visit(r.Grant.Grant)
			}
		}
		last = j.Name
		limit--
	}
	return ""
}
