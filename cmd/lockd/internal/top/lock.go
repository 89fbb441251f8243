package top

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// queueSplitMin is the minimum number of lines that the queue shares with the recent events.
const queueSplitMin = 8

// Minimum column widths, so that the columns stay put when a busy lock is briefly free.
const (
	modeWidth  = len("exclusive")
	tokenWidth = len("281474976710657")
)

// drawLock renders a lock's holders, queue and recent events, within a limit of lines.
func (m *model) drawLock(at time.Time, limit int) []line {
	lines := []line{{{elide(cli.Printable(m.opened), m.width), bold}}}
	l := m.page.Chosen
	switch {
	case m.detailed != m.opened:
		return append(lines, line{{"...", plain}})
	case l == nil && !m.isCurrent(at):
		return lines
	case l == nil:
		return append(lines, wrap(span{"You are not allowed to read this lock.", bad}, m.width, 2)...)
	}
	lines = append(lines, flow(m.width, m.lockFacts(l, at)...)...)
	if l.Requested != "" {
		lines = append(lines, wrap(span{cli.Printable(l.Requested), plain}, m.width, 2)...)
	}
	now, room := m.now(at), limit-len(lines)
	add := func(part []line) {
		lines = append(append(lines, nil), part...)
		room -= len(part) + 1
	}
	add(m.holders(l, at).drawLimited(m.width, max(2, room/3)))
	if room < queueSplitMin {
		add(m.queue(l, at).drawLimited(m.width, room-1))
	} else {
		add(m.queue(l, at).drawLimited(m.width, room/2))
	}
	switch recent := m.recent(l, now); {
	case room < 3, len(recent.rows) == 0 && !m.isCurrent(at):
	case len(recent.rows) == 0:
		add(wrap(span{"No recent events.", plain}, m.width, room-1))
	default:
		add(recent.drawLimited(m.width, room-1))
	}
	return lines[:min(len(lines), max(0, limit))]
}

// lockFacts summarizes a lock. Without a current page, it says only what was last known.
func (m *model) lockFacts(l *overview.Detail, at time.Time) []span {
	if !m.isCurrent(at) {
		if l.HolderCount == 0 {
			return []span{{overview.KindUnknown, bad}}
		}
		return []span{{"last known: " + plural(l.HolderCount, "holder"), bad}}
	}
	kind := map[string]string{"": "free", "lock": "lock", "semaphore": "semaphore of " + plural(l.Limit, "permit")}[l.Kind]
	if l.PermitsFree != nil {
		kind = fmt.Sprintf("%s of %s in use, %s free", number(l.PermitsHeld), plural(l.Limit, "permit"),
			number(*l.PermitsFree))
	}
	return []span{{kind, plain}, {plural(l.HolderCount, "holder"), plain}, {number(l.WaiterCount) + " waiting", plain},
		{rate(l.Grants) + " grants/s", plain}}
}

func (m *model) holders(l *overview.Detail, at time.Time) *table {
	now := m.now(at)
	t := &table{columns: []column{{title: "HOLDER"}, {title: "MODE", right: true, widthMin: modeWidth, rank: 3},
		{title: "TOKEN", right: true, widthMin: tokenWidth, rank: 2}, {title: "HELD", right: true, rank: 1},
		{title: "ENDS IN", right: true, rank: 4}}}
	for _, h := range l.Holders {
		ends := "-"
		if h.Ends != nil {
			ends = duration(*h.Ends - now)
		}
		t.rows = append(t.rows,
			row{cells: []string{holder(h) + detail(h.Who), mode(h.Who), h.Token.String(), duration(now - h.Since), ends}})
	}
	if l.HolderCount == 0 { // a placeholder row keeps the layout stable
		t.rows = []row{{cells: []string{m.none(at), "-", "-", "-", "-"}}}
	}
	t.missing = int(l.HolderCount) - len(l.Holders)
	return t
}

func (m *model) queue(l *overview.Detail, at time.Time) *table {
	now := m.now(at)
	t := &table{columns: []column{{right: true, rank: 4}, {title: "QUEUE"},
		{title: "MODE", right: true, widthMin: modeWidth, rank: 2}, {title: "WAITS", right: true, rank: 1}}}
	for i, w := range l.Waiters {
		t.rows = append(t.rows, row{cells: []string{number(i + 1), who(w) + detail(w), mode(w), duration(now - w.Since)}})
	}
	if l.WaiterCount == 0 {
		t.rows = []row{{cells: []string{"-", m.none(at), "-", "-"}}}
	}
	t.missing = int(l.WaiterCount) - len(l.Waiters)
	return t
}

func (m *model) recent(l *overview.Detail, now int64) *table {
	t := &table{columns: []column{{title: "AGO", right: true, rank: 2}, {title: "EVENT"}, {title: "BY", rank: 1}}}
	for _, e := range l.Recent {
		t.rows = append(t.rows, row{cells: []string{duration(now - e.At), what(e),
			who(overview.Who{Client: e.Client, Session: e.Session, Label: e.Label, Owner: e.Owner})}})
	}
	return t
}

func holder(h overview.Holder) string { return who(h.Who) + cli.RecallMark(h.Wanted) }

func mode(w overview.Who) string {
	if w.Mode == "permits" {
		return plural(w.Permits, "permit")
	}
	return cli.Printable(w.Mode)
}

// what describes an event.
func what(e overview.Event) string {
	switch e.Kind {
	case "granted":
		return "granted, token " + e.Token.String()
	case "ended", "left":
		return reason(e.Reason)
	}
	return cli.Printable(e.Kind)
}

// reason describes why a hold or a wait ended.
func reason(why string) string {
	switch why {
	case "", api.StatusOK.String():
		return "released"
	case api.StatusMaxHold.String():
		return "expired"
	case api.StatusForced.String():
		return "released by force"
	case api.StatusSessionGone.String():
		return "session ended"
	case api.StatusTimeout.String():
		return "timed out"
	case api.StatusAbandoned.String():
		return "canceled"
	}
	return cli.Printable(why)
}
