package advice

import (
	"maps"
	"slices"

	"github.com/lockd-io/lockd/fsm"
)

// renewals are sessions that were renewed late. A client renews after a third of its TTL. With less
// than a third left, it has missed two renewals.
type renewals struct {
	late map[fsm.SessionID]*lateness
	look int // number of the last look
}

// A lateness is that of one session.
type lateness struct {
	label    string
	ttl      fsm.Duration
	least    fsm.Duration // that was left
	times    int          // different renewals that were late
	deadline fsm.Instant  // of the last one
	seen     int          // the last look at which the session was there
}

// add notes a session, at the look that takes place.
func (r *renewals) add(now fsm.Instant, ss *fsm.SessionSummary) {
	l := r.late[ss.ID]
	if l != nil {
		l.seen = r.look
	}
	if ss.Left >= ss.TTL/3 || l == nil && len(r.late) >= listMax {
		return
	}
	if l == nil {
		l = &lateness{label: ss.Label, ttl: ss.TTL, least: ss.Left, seen: r.look}
		r.late[ss.ID] = l
	}
	l.least = min(l.least, ss.Left)
	if deadline := now.Add(ss.Left); deadline != l.deadline { // it was renewed since
		l.deadline = deadline
		l.times++
	}
}

// lookAt looks at all sessions, and forgets those that have ended.
func (r *renewals) lookAt(node *Node) error {
	r.look++
	for after, more := fsm.SessionID(0), true; more; more = after != 0 {
		if err := node.Look(func(v fsm.BriefView) {
			after = v.Sessions(after, lookAtOnce, func(ss fsm.SessionSummary) { r.add(v.Now(), &ss) })
		}); err != nil {
			return err
		}
	}
	maps.DeleteFunc(r.late, func(_ fsm.SessionID, l *lateness) bool { return l.seen != r.look })
	return nil
}

// repeated lists the sessions that were late more than once: once is also how a client ends that has died.
func (r *renewals) repeated() []fsm.SessionID {
	all := slices.Sorted(maps.Keys(r.late))
	return slices.DeleteFunc(all, func(id fsm.SessionID) bool { return r.late[id].times < 2 })
}
