package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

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
