package top

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/web/overview"
)

// enough is for how many lines the queue leaves half to what happened lately.
const enough = 8

// The usual widths of modes and tokens. A busy lock is free now and then, and the columns keep their places.
const (
	modeWidth  = len("exclusive")
	tokenWidth = len("281474976710657")
)

// drawLock shows one lock in at most so many lines: who holds it, who waits, and what happened lately.
func (m *model) drawLock(at time.Time, most int) []line {
	lines := []line{{{cut(cli.Printable(m.opened), m.width), strong}}}
	l := m.page.Chosen
	switch {
	case m.asked != m.opened:
		return append(lines, line{{"...", plain}})
	case l == nil:
		return append(lines, wrap(span{"You may not see it.", bad}, m.width, 2)...)
	}
	kind := map[string]string{"lock": "lock", "semaphore": "semaphore of " + plural(l.Limit, "permit")}[l.Kind]
	if l.Kind == "" {
		kind = "free"
	}
	lines = append(lines, flow(m.width, span{kind, plain}, span{plural(l.HolderCount, "holder"), plain},
		span{number(l.WaiterCount) + " waiting", plain}, span{rate(l.Grants) + " grants/s", plain})...)
	now, room := m.now(at), most-len(lines)
	add := func(part []line) {
		lines = append(append(lines, nil), part...)
		room -= len(part) + 1
	}
	add(m.holders(l, now).most(m.width, max(2, room/3)))
	if room < enough {
		add(m.queue(l, now).most(m.width, room-1))
	} else {
		add(m.queue(l, now).most(m.width, room/2))
	}
	switch recent := m.recent(l, now); {
	case room < 3:
	case len(recent.rows) == 0:
		add(wrap(span{"Nothing has happened to it since the first look.", plain}, m.width, room-1))
	default:
		add(recent.most(m.width, room-1))
	}
	return lines[:min(len(lines), max(0, most))]
}

func (m *model) holders(l *overview.Detail, now int64) *table {
	t := &table{columns: []column{{title: "HOLDER"}, {title: "MODE", right: true, least: modeWidth, rank: 3}, {title: "TOKEN", right: true, least: tokenWidth, rank: 2}, {title: "HELD", right: true, rank: 1}, {title: "ENDS IN", right: true, rank: 4}}}
	for _, h := range l.Holders {
		ends := "-"
		if h.Ends != nil {
			ends = duration(*h.Ends - now)
		}
		t.rows = append(t.rows, row{cells: []string{who(h.Who), mode(h.Who), h.Token.String(), duration(now - h.Since), ends}})
	}
	if l.HolderCount == 0 { // a row in any case, so that the next part stays in its place
		t.rows = []row{{cells: []string{"nobody", "-", "-", "-", "-"}}}
	}
	t.missing = int(l.HolderCount) - len(l.Holders)
	return t
}

func (m *model) queue(l *overview.Detail, now int64) *table {
	t := &table{columns: []column{{right: true, rank: 4}, {title: "QUEUE"}, {title: "MODE", right: true, least: modeWidth, rank: 2}, {title: "WAITS", right: true, rank: 1}}}
	for i, w := range l.Waiters {
		t.rows = append(t.rows, row{cells: []string{number(i + 1), who(w), mode(w), duration(now - w.Since)}})
	}
	if l.WaiterCount == 0 {
		t.rows = []row{{cells: []string{"-", "nobody", "-", "-"}}}
	}
	t.missing = int(l.WaiterCount) - len(l.Waiters)
	return t
}

func (m *model) recent(l *overview.Detail, now int64) *table {
	t := &table{columns: []column{{title: "AGO", right: true, rank: 2}, {title: "LATELY"}, {title: "BY", rank: 1}}}
	for _, e := range l.Recent {
		t.rows = append(t.rows, row{cells: []string{duration(now - e.At), what(e), who(overview.Who{Session: e.Session, Label: e.Label, Owner: e.Owner})}})
	}
	return t
}

// mode says how somebody holds or wants a lock.
func mode(w overview.Who) string {
	if w.Mode == "permits" {
		return plural(w.Permits, "permit")
	}
	return cli.Printable(w.Mode)
}

// what happened to a lock, for people.
func what(e overview.Event) string {
	switch e.What {
	case "granted":
		return "got token " + e.Token.String()
	case "queued":
		return "began to wait"
	case "ended", "left":
		return reason(e.Why)
	}
	return cli.Printable(e.What)
}

// reason is why a hold or a wait has ended.
func reason(why string) string {
	switch why {
	case "", fsm.StatusOK.String():
		return "released"
	case fsm.StatusMaxHold.String():
		return "its time was over"
	case fsm.StatusForced.String():
		return "released by force"
	case fsm.StatusSessionGone.String():
		return "the session ended"
	case fsm.StatusTimeout.String():
		return "did not wait longer"
	case fsm.StatusAbandoned.String():
		return "gave up"
	case fsm.StatusFenced.String():
		return "another process took over"
	}
	return cli.Printable(why)
}
