package overview

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// A summary is the immutable data from which all viewers' pages are derived.
type summary struct {
	at       api.Instant
	seconds  int // how long rates have been measured, up to about ten
	status   admin.Status
	survey   *diagnose.Survey
	findings []diagnose.Finding
	problem  string // why the state is not shown, or ""
	totals   Totals
	trends   Trends
	locks    map[string]*lockRow
	sessions []*sessionRow // heaviest first
	chains   []string      // locks in wait chains
	viewers  []*Viewer     // the viewers that it was produced for
	all      bool          // one of them can read all locks
	chosen   []string      // the locks that they have chosen

	deadlocks, longWaits []Contention
	searches             map[string]*search // by chosen name

	confirmation admin.Confirmation
	checked      time.Time // when the node returned it
}

// A lockRow is a snapshot of one lock.
type lockRow struct {
	api.LockView
	at   api.Instant // when it was read
	rate float64     // grants per second
	past past        // if it is chosen

	details []holderDetail // one for each holder, if it is chosen
}

// A holderDetail is what only a chosen lock shows of a holder.
type holderDetail struct {
	start        *Start
	disconnected bool
}

// A sessionRow is a snapshot of one session.
type sessionRow struct {
	api.SessionView // its first holds and waits
	load
}

// covers reports whether the summary has everything that v can see: either it was produced for v,
// or both v and one of its viewers can read all locks.
func (s *summary) covers(v *Viewer) bool {
	return slices.Contains(s.viewers, v) || s.all && v.seesAll() && (v.chosen == "" || slices.Contains(s.chosen, v.chosen))
}

// summarize reads the data for the current viewers.
func (w *summarizer) summarize(ctx context.Context) *summary {
	viewers, t := w.board.watching(), w.tally
	s := &summary{
		seconds: int(t.seconds + 0.5), locks: make(map[string]*lockRow), viewers: viewers,
		all: slices.ContainsFunc(viewers, (*Viewer).seesAll), searches: make(map[string]*search),
	}
	s.confirmation = w.board.node.Confirmation(ctx)
	s.checked = time.Now()
	s.status, _ = w.board.node.Status(ctx) // on failure, no nodes are shown
	w.survey(s)
	for _, v := range viewers {
		if v.chosen != "" {
			s.chosen = append(s.chosen, v.chosen)
		}
	}
	chosen := chosenBy(viewers)
	w.choose(chosen)
	names := append(w.namesFor(viewers), chosen...)
	// One read, or a lock and the sessions could disagree about its holder.
	if err := w.board.node.Look(func(v fsm.BriefView) {
		s.at = v.Now()
		s.totals.Sessions, s.totals.Held, s.totals.Waiting = v.Sizes()
		s.totals.Locks = v.NameCount()
		w.readLocks(v, s, names)
		for _, name := range s.chosen {
			if s.searches[name] == nil {
				s.searches[name] = searchFor(v, name)
			}
		}
		w.readSessions(v, s)
		s.chains = s.chained()
		w.readLocks(v, s, s.chains)
		s.longWaits = w.readLongWaits(v)
	}); err != nil {
		s.problem = err.Error()
		s.trends = s.trendsOf(nil)
		return s
	}
	s.deadlocks = recentDeadlocks(w.board.node.History, s.at)
	s.totals.Grants = round(t.rate(t.grants))
	s.trends = s.trendsOf(w.board.node.History.Samples(s.at))
	return s
}

// namesFor returns the top locks by traffic and by queue length, overall and for each restricted
// viewer.
func (w *summarizer) namesFor(viewers []*Viewer) (names []string) {
	all := false
	for _, v := range viewers {
		listed := func(n *nameCount) bool { return n.shown() && v.caller.May(access.Read, n.name) }
		if v.seesAll() {
			if all {
				continue
			}
			all, listed = true, (*nameCount).shown
		}
		for _, order := range []func(a, b *nameCount) int{byTraffic, byQueue} {
			for _, n := range topN(rowsMax, maps.Values(w.tally.names), order, listed) {
				names = append(names, n.name)
			}
		}
	}
	return names
}

// readLocks adds locks to the summary, and corrects their counts.
func (w *summarizer) readLocks(v fsm.BriefView, s *summary, names []string) {
	for _, name := range names {
		if s.locks[name] != nil {
			continue
		}
		row, listed := &lockRow{at: v.Now()}, listedMax
		if slices.Contains(s.chosen, name) {
			listed = detailMax
		}
		row.LockView = v.Summary(name, listed)
		if listed == detailMax {
			row.details = w.readHolders(v, row)
		}
		s.locks[name] = row
		n := w.tally.name(name)
		n.waits, n.read = int(row.Waits), v.Applied()
		if row.Holds == 0 {
			n.held = 0
		} else {
			n.held = max(n.held, int(row.Holds)) // one hold can have several grants
		}
		row.rate = round(w.tally.rate(n.grants))
		if n.past != nil {
			row.past = past{since: n.past.since, events: slices.Clone(n.past.events)}
		}
	}
}

// readHolders returns the details of a lock's holders.
func (w *summarizer) readHolders(v fsm.BriefView, row *lockRow) []holderDetail {
	details := make([]holderDetail, len(row.Holders))
	for i := range row.Holders {
		h := &row.Holders[i]
		details[i].disconnected = v.Disconnected(h.Session)
		if wall, exact := w.board.node.History.WallTime(row.since(h)); !wall.IsZero() {
			details[i].start = &Start{At: wall.UnixMilli(), OrEarlier: !exact}
		}
	}
	return details
}

// readSessions reads the heaviest sessions, and those that block other clients.
func (w *summarizer) readSessions(v fsm.BriefView, s *summary) {
	var ids []api.SessionID
	for _, ss := range topN(rowsMax, maps.Values(w.tally.sessions), byLoad, (*load).shown) {
		ids = append(ids, ss.id)
	}
	restricted := slices.ContainsFunc(s.viewers, func(v *Viewer) bool { return !v.seesAll() })
	for _, l := range s.locks {
		if restricted || l.Waits > 0 {
			for i := range l.Holders {
				ids = append(ids, l.Holders[i].Session)
			}
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		row := readSession(v, id)
		*w.tally.session(id) = row.load
		if row.lasts(v) {
			s.sessions = append(s.sessions, row)
		}
	}
	slices.SortStableFunc(s.sessions, func(a, b *sessionRow) int { return byLoad(&a.load, &b.load) })
}

// readSession reads a session. The row is empty if the session does not exist or is the reserved
// one.
func readSession(v fsm.BriefView, id api.SessionID) *sessionRow {
	row := &sessionRow{load: load{id: id, read: v.Applied()}}
	if id == api.ReservedSession {
		return row
	}
	v.Sessions(id-1, 1, func(ss api.SessionSummary) {
		if ss.ID == id {
			row.holds, row.waits = int(ss.Holds), int(ss.Waits)
		}
	})
	row.SessionView = v.Session(id, listedMax)
	return row
}

// lasts reports whether the session has held or waited for a lock for at least sessionAgeMin. Other
// sessions would flicker.
func (row *sessionRow) lasts(v fsm.BriefView) bool {
	if len(row.Waits) > 0 && row.Waits[0].Waiting >= sessionAgeMin {
		return true
	}
	return len(row.Holds) > 0 &&
		slices.ContainsFunc(v.Summary(row.Holds[0], listedMax).Holders, func(h api.HolderView) bool {
			return h.Session == row.id && h.Held >= sessionAgeMin
		})
}

// chained returns the locks that holders are waiting for. Wait chains and cycles consist of these.
func (s *summary) chained() (names []string) {
	for _, row := range s.sessions {
		for i := range row.Waits {
			for _, want := range row.Waits[i].Specs {
				if row.holds > 0 && len(names) < chainsMax {
					names = append(names, want.Name)
				}
			}
		}
	}
	return names
}
