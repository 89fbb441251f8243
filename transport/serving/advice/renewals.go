package advice

import (
	"maps"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// renewals tracks sessions that are renewed late. A client renews after a third of its TTL, so with
// less than a third left it has missed two renewals.
type renewals struct {
	late  map[api.SessionID]*lateness
	scans int // counts scans
}

// A lateness is one session's record of late renewals.
type lateness struct {
	label    string
	ttl      api.Duration
	least    api.Duration // the least TTL that was left
	times    int          // distinct late renewals
	deadline api.Instant  // at the last late renewal
	seen     int          // the last scan that saw the session
}

// add records a session during a scan.
func (r *renewals) add(now api.Instant, ss *api.SessionSummary) {
	l := r.late[ss.ID]
	if l != nil {
		l.seen = r.scans
	}
	if ss.Left >= ss.TTL/3 || l == nil && len(r.late) >= listMax {
		return
	}
	if l == nil {
		l = &lateness{label: ss.Label, ttl: ss.TTL, least: ss.Left, seen: r.scans}
		r.late[ss.ID] = l
	}
	l.least = min(l.least, ss.Left)
	if deadline := now.Add(ss.Left); deadline != l.deadline { // renewed since the last scan
		l.deadline = deadline
		l.times++
	}
}

// scan scans all sessions, and forgets those that have ended.
func (r *renewals) scan(node *Node) error {
	r.scans++
	for after, more := api.SessionID(0), true; more; more = after != 0 {
		if err := node.Look(func(v fsm.BriefView) {
			after = v.Sessions(after, scanBatchSize, func(ss api.SessionSummary) { r.add(v.Now(), &ss) })
		}); err != nil {
			return err
		}
	}
	maps.DeleteFunc(r.late, func(_ api.SessionID, l *lateness) bool { return l.seen != r.scans })
	return nil
}

// repeated lists the sessions that were late more than once. Every crashed client is late once.
func (r *renewals) repeated() []api.SessionID {
	all := slices.Sorted(maps.Keys(r.late))
	return slices.DeleteFunc(all, func(id api.SessionID) bool { return r.late[id].times < 2 })
}
