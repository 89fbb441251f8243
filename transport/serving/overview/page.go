package overview

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// The actions, as named in package access, for which a page reports the viewer's rights.
const (
	// Revoke is checked per lock.
	Revoke = "POST /v1/locks/{name}/revoke"
	// ChangeMembers includes transferring leadership.
	ChangeMembers = "POST /v1/members"
)

// seesAll reports whether the viewer can read all locks.
func (v *Viewer) seesAll() bool { return v.caller.May(access.Read, "") }

// page returns the part of a summary that a viewer is allowed to see.
func (s *summary) page(v *Viewer) *Page {
	p := &Page{
		Now: millis(s.at), Seconds: s.seconds, Problem: s.problem, Totals: s.totals, Trends: s.trends,
		Cluster: Cluster{
			ID: s.status.ClusterID, Node: s.status.Node, Leader: s.status.Leader, Term: s.status.Term, Waiting: s.status.Waiting,
			Fleet: diagnose.FleetOf(&s.status),
		},
		Nodes: s.members(),
		May: Rights{
			Who: v.caller.Identity(), Transfer: v.caller.MayDo(ChangeMembers, ""), All: v.seesAll(),
			Login: v.caller.HasPolicy(),
		},
	}
	p.Heartbeat = interval.Milliseconds()
	p.Findings = firstRows(diagnose.Visible(s.findings, v.caller), &p.Omitted)
	may := func(name string) bool { return p.May.All || v.caller.May(access.Read, name) }
	p.Locks, p.Sessions = s.lists(may), s.loads(p.May.All, may)
	p.Deadlocks = firstRows(readable(s.deadlocks, may), &p.Omitted)
	p.LongWaits = firstRows(readable(s.longWaits, may), &p.Omitted)
	if row := s.locks[v.chosen]; v.chosen != "" && row != nil && may(v.chosen) {
		p.Chosen = row.detail()
		p.Chosen.MayRelease = v.caller.MayDo(Revoke, v.chosen)
	}
	if found := s.searches[v.chosen]; found != nil {
		p.Matches = found.matches(may)
	}
	if !s.isCurrent() || s.problem != "" {
		s.markUnconfirmed(p)
	}
	return p
}

// firstRows cuts a list to rowsMax, and adds the number of the others to omitted.
func firstRows[T any](all []T, omitted *int) []T {
	*omitted += max(0, len(all)-rowsMax)
	return all[:min(len(all), rowsMax)]
}

// readable returns the contentions all of whose locks may accepts.
func readable(all []Contention, may func(string) bool) []Contention {
	denied := func(name string) bool { return !may(name) }
	kept := []Contention{}
	for _, c := range all {
		if !slices.ContainsFunc(c.Locks, denied) {
			kept = append(kept, c)
		}
	}
	return kept
}

// members combines the membership with each node's own report.
func (s *summary) members() []Member {
	all := make([]Member, 0, len(s.status.Nodes))
	for _, n := range s.status.Nodes {
		h := s.survey.Health(n.ID)
		if s.status.Leader == "" && h.Responded { // only a leader knows which nodes are alive
			n.Alive = true
		}
		all = append(all, Member{
			ID: n.ID, Address: n.Address, Voter: n.Voter, Alive: n.Alive, Known: h.Responded, Term: h.Term,
			Behind: &h.Behind, DiskFree: h.DiskFree &^ diskStep, DiskSize: h.DiskSize, DiskLow: h.DiskLow,
			Zone: n.Zone, Leaving: n.Leaving, Links: s.links(n.ID),
		})
	}
	return all
}

func (s *summary) links(from string) (all []Link) {
	measured := s.survey.Health(from).Links
	for _, to := range s.status.Nodes {
		if l, known := measured[to.ID]; known {
			all = append(all, Link{to.ID, l.RoundTrip.Milliseconds(), diagnose.LossPercent(l)})
		}
	}
	return all
}

// diskStep rounds free space down to 64 MiB, so that it rarely changes the page.
const diskStep = 64<<20 - 1

// lists returns the busiest locks, the longest queues and the chains between them, among the locks
// that may accepts. The result is sorted by name.
func (s *summary) lists(may func(string) bool) []Lock {
	var visible, chosen []*lockRow
	for name, row := range s.locks {
		if may(name) && (row.Kind != 0 || row.rate > 0) {
			visible = append(visible, row)
			if slices.Contains(s.chains, name) {
				chosen = append(chosen, row)
			}
		}
	}
	byName := func(a, b *lockRow) int { return cmp.Compare(a.Name, b.Name) }
	for _, order := range []func(a, b *lockRow) int{
		func(a, b *lockRow) int { return cmp.Or(cmp.Compare(b.rate, a.rate), byName(a, b)) },
		func(a, b *lockRow) int { return cmp.Or(cmp.Compare(b.Waits, a.Waits), byName(a, b)) },
	} {
		slices.SortFunc(visible, order)
		chosen = append(chosen, visible[:min(len(visible), rowsMax)]...)
	}
	slices.SortFunc(chosen, byName)
	chosen = slices.Compact(chosen)
	listed := make([]Lock, 0, len(chosen))
	for _, row := range chosen {
		listed = append(listed, row.document(listedMax))
	}
	return listed
}

// loads returns the sessions. A restricted viewer sees a session only through locks that it can
// read.
func (s *summary) loads(all bool, may func(string) bool) []Session {
	listed := make([]Session, 0, len(s.sessions))
	for _, row := range s.sessions {
		d := Session{
			Session: row.Session, Label: row.Label, HoldCount: row.holds, WaitCount: row.waits, Holds: []string{},
			Waits: []string{}, Client: display.Holder(&api.HolderView{Session: row.Session, Label: row.Label}),
		}
		d.Holds = append(d.Holds, row.Holds...)
		for i := range row.Waits {
			for _, want := range row.Waits[i].Specs {
				d.Waits = append(d.Waits, want.Name)
			}
		}
		if !all {
			hidden := func(name string) bool { return !may(name) }
			d.Holds, d.Waits = slices.DeleteFunc(d.Holds, hidden), slices.DeleteFunc(d.Waits, hidden)
			d.HoldCount, d.WaitCount = len(d.Holds), len(d.Waits)
			if d.HoldCount+d.WaitCount == 0 {
				continue
			}
		}
		d.Holds, d.Waits = d.Holds[:min(len(d.Holds), listedMax)], d.Waits[:min(len(d.Waits), listedMax)]
		listed = append(listed, d)
		if len(listed) == sessionsMax {
			break
		}
	}
	return listed
}

// document describes a lock with its first holders and waiters.
func (row *lockRow) document(listed int) Lock {
	l := Lock{
		Name: row.Name, Kind: backend.KindName(row.Kind), Limit: row.Limit, Grants: row.rate,
		HolderCount: row.Holds, WaiterCount: row.Waits,
		Holders: make([]Holder, min(len(row.Holders), listed)), Waiters: make([]Who, min(len(row.Waiters), listed)),
	}
	if free, known := row.PermitsFree(); known {
		l.PermitsHeld, l.PermitsFree = row.PermitsHeld, &free
	}
	if w := row.Availability().Waiter; w != nil {
		l.Requested = "requested by " + backend.WaiterName(w)
	}
	for i := range l.Holders {
		l.Holders[i] = row.holder(&row.Holders[i])
	}
	for i := range l.Waiters {
		l.Waiters[i] = row.waiter(&row.Waiters[i])
	}
	return l
}

// whoIs returns the fields of a Who that identify it.
func whoIs(h *api.HolderView) Who {
	return Who{
		Client: truncate(display.Holder(h), clientShownMax), Session: h.Session, Label: h.Label,
		Owner: truncate(display.Detail(h), ownerShownMax),
	}
}

func truncate(text string, size int) string {
	if len(text) <= size {
		return text
	}
	return strings.ToValidUTF8(text[:size], "") + "…"
}

// since returns when a hold began.
func (row *lockRow) since(h *api.HolderView) api.Instant {
	note, _ := admin.NoteOf(h)
	return row.at - api.Instant(h.Held) - api.Instant(note.Before)
}

func (row *lockRow) holder(h *api.HolderView) Holder {
	who := whoIs(h)
	who.Mode, who.Permits = backend.ModeName(h.Mode), h.Permits
	who.Since = millis(row.since(h))
	return Holder{Who: who, Token: h.Token, Wanted: h.Recalled}
}

func (row *lockRow) waiter(w *api.WaiterView) Who {
	who := whoIs(display.OfWaiter(w))
	who.Mode, who.Permits = backend.ModeName(w.Mode), w.Permits
	who.Since = millis(row.at - api.Instant(w.Waiting))
	who.Disconnected = w.Disconnected
	for _, outer := range w.Within {
		who.Within = append(who.Within, outer.String())
	}
	return who
}

// detail describes a chosen lock.
func (row *lockRow) detail() *Detail {
	d := &Detail{Lock: row.document(detailMax)}
	for i := range d.Holders {
		if h := &row.Holders[i]; h.Ends() {
			ends := millis(row.at + api.Instant(h.Expires))
			d.Holders[i].Ends = &ends
		}
	}
	for i, more := range row.details {
		d.Holders[i].Start, d.Holders[i].Disconnected = more.start, more.disconnected
	}
	row.past.describe(d)
	return d
}

func millis(at api.Instant) int64 { return int64(at) / int64(api.Millisecond) }

// round keeps two significant digits, so that a steady rate does not change the page.
func round(rate float64) float64 {
	if rate < idleThreshold {
		return 0
	}
	unit := math.Pow(10, math.Floor(math.Log10(rate))-1)
	return math.Round(math.Round(rate/unit)*unit*1000) / 1000
}
