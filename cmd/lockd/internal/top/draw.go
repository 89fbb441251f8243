package top

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// nodesHeightMin is the minimum terminal height for showing the nodes.
const nodesHeightMin = 16

// findingsMax is how many findings are shown in full.
const findingsMax = 2

// draw renders the whole screen. The last line lists the keys.
func (m *model) draw(at time.Time) []line {
	lines := m.drawProblems(at)
	if m.opened != "" {
		lines = append(lines, m.drawLock(at, m.height-len(lines)-1)...)
	} else {
		facts := m.drawTotals(at)
		lines = append(lines, facts[:min(len(facts), max(1, m.height/4))]...)
		if m.height >= nodesHeightMin {
			lines = append(lines, m.drawNodes(at, m.height/4)...)
		}
		if m.clients {
			lines = append(lines, m.drawClients(at, m.height-len(lines)-1)...)
		} else {
			lines = append(lines, m.drawList(at, m.height-len(lines)-1)...)
		}
	}
	for len(lines) < m.height-1 {
		lines = append(lines, nil)
	}
	return append(lines[:max(0, m.height-1)], m.drawKeys())
}

// summary renders the non-interactive output.
func (m model) summary(at time.Time) []line {
	m.width = unlimited
	m.height = unlimited
	m.selection = ""
	lines := append(m.drawProblems(at), m.drawTotals(at)...)
	lines = append(append(lines, nil), m.drawNodes(at, unlimited)...)
	return append(lines, m.drawList(at, unlimited)...)
}

// drawProblems renders errors and findings, which go at the top.
func (m *model) drawProblems(at time.Time) []line {
	var all []line
	say := func(text string) {
		all = append(all, wrap(span{cli.Printable(text), bad}, m.width, max(1, m.height/6))...)
	}
	if !m.isCurrent(at) {
		say(m.describeAge(at))
	}
	if m.page.Problem != "" {
		say(m.page.Problem)
	}
	mention := func(count int, what, where string) {
		if count > 0 {
			all = append(all, wrap(span{plural(count, what) + ": see " + where, plain}, m.width, 1)...)
		}
	}
	shown := min(len(m.page.Findings), findingsMax)
	for _, f := range m.page.Findings[:shown] {
		say(f.Summary())
	}
	mention(len(m.page.Findings)-shown, "other finding", "lockd doctor")
	mention(len(m.page.Deadlocks), "rejected deadlock", "the dashboard")
	mention(len(m.page.LongWaits), "long wait", "the dashboard")
	return all
}

// drawTotals renders the cluster's totals, wrapped to the terminal's width.
func (m *model) drawTotals(at time.Time) []line {
	p := m.page
	if !m.isCurrent(at) {
		return flow(m.width, span{"last known state", bad}, span{"seen by " + cli.Printable(p.Cluster.Node), plain})
	}
	alive := 0
	for _, n := range p.Nodes {
		if n.Alive {
			alive++
		}
	}
	leader, nodes := span{"leader " + cli.Printable(p.Cluster.Leader), bold}, span{plural(len(p.Nodes), "node"), plain}
	if alive < len(p.Nodes) {
		nodes = span{fmt.Sprintf("%d of %d nodes", alive, len(p.Nodes)), bad}
	}
	facts := []span{leader, nodes}
	if f := p.Cluster.Fleet; f != nil {
		facts = append(facts, span{number(f.Spares) + " with no log", plain},
			span{"tolerates " + plural(f.Tolerates, "failure"), plain})
	}
	if listed := countInUse(p.Locks); p.May.All && listed < p.Totals.Locks {
		facts = append(facts, span{fmt.Sprintf("%s of %s listed", number(listed), plural(p.Totals.Locks, "lock")), plain})
	}
	return flow(m.width, append(facts, span{number(p.Totals.Held) + " held", plain},
		span{number(p.Totals.Waiting) + " waiting", plain},
		span{rate(p.Totals.Grants) + " grants/s", plain}, span{"seen by " + cli.Printable(p.Cluster.Node), plain})...)
}

func countInUse(locks []overview.Lock) (n int) {
	for i := range locks {
		if locks[i].Kind != "" {
			n++
		}
	}
	return n
}

// drawNodes renders the nodes, within a limit of lines.
func (m *model) drawNodes(at time.Time, limit int) []line {
	t := table{columns: []column{{title: "NODE"}, {title: "ROLE", rank: 1}, {title: "BEHIND", right: true, rank: 3},
		{title: "DISK FREE", right: true, rank: 4}, {title: "ADDRESS", rank: 2}}}
	zones := slices.ContainsFunc(m.page.Nodes, func(n overview.Member) bool { return n.Zone != "" })
	if zones {
		t.columns = append(t.columns, column{title: "ZONE", rank: 5})
	}
	status := admin.Status{Leader: m.page.Cluster.Leader}
	if m.page.Cluster.Fleet != nil {
		status.Fleet = new(admin.FleetStatus)
	}
	for _, n := range m.page.Nodes {
		role := diagnose.Role(&status, admin.NodeStatus{ID: n.ID, Voter: n.Voter})
		r := row{cells: []string{cli.Printable(n.ID), role, "-", "-", cli.Printable(n.Address)}}
		switch {
		case m.isSilent(at):
			r.cells[1] = overview.KindUnknown
		case !n.Alive && !m.isCurrent(at):
			r.cells[1] = "not reached"
		case !n.Alive:
			r.cells[1], r.style = "down", bad
		}
		if n.Leaving {
			r.cells[1] += ", leaving"
		}
		if zones {
			r.cells = append(r.cells, cli.Printable(cmp.Or(n.Zone, "-")))
		}
		if n.Known {
			if n.Behind != nil && m.isCurrent(at) {
				r.cells[2] = number(*n.Behind)
			}
			if n.DiskSize > 0 {
				r.cells[3] = size(n.DiskFree)
			}
			if n.DiskLow {
				r.style = bad
			}
		}
		t.rows = append(t.rows, r)
	}
	return append(t.drawLimited(m.width, limit), nil)
}

// drawList renders the locks around the selection, within a limit of lines.
func (m *model) drawList(at time.Time, limit int) []line {
	rows := m.rows()
	traffic, waiting := " GRANTS/S", " WAITING"
	switch m.order {
	case byTraffic:
		traffic = "↓GRANTS/S"
	case byQueue:
		waiting = "↓WAITING"
	case byName:
	}
	t := table{columns: []column{{title: "LOCK"}, {title: "HOLDER", rank: 3}, {title: "HELD", right: true, rank: 4},
		{title: waiting, right: true, rank: 1}, {title: traffic, right: true, rank: 2}}}
	if m.order == byTraffic {
		t.columns[3].rank, t.columns[4].rank = 2, 1
	}
	for _, l := range rows {
		r := row{cells: []string{cli.Printable(l.Name), "-", "-", number(l.WaiterCount), rate(l.Grants)}}
		if len(l.Holders) > 0 {
			r.cells[1], r.cells[2] = holder(l.Holders[0]), duration(m.now(at)-l.Holders[0].Since)
		} else if l.Requested != "" {
			r.cells[1] = cli.Printable(l.Requested)
		}
		if l.HolderCount > 1 {
			r.cells[1] += fmt.Sprintf(" and %s more", number(l.HolderCount-1))
		}
		if !m.isCurrent(at) {
			doubt(r.cells, &l)
		}
		if l.Name == m.selection {
			r.style = selected
		}
		t.rows = append(t.rows, r)
	}
	if len(rows) == 0 {
		return wrap(span{m.emptyText(at), plain}, m.width, limit)
	}
	lines := t.draw(m.width)
	room := max(1, limit-1)
	first := 1 + max(0, min(m.cursor-room/2, len(rows)-room))
	return append(lines[:1:1], lines[first:min(len(lines), first+room)]...)
}

// emptyText explains why the list is empty.
func (m *model) emptyText(at time.Time) string {
	switch {
	case !m.isCurrent(at):
		return "Unknown: the data is not up to date."
	case m.page.Problem != "":
		return "" // already shown at the top
	case m.filter == "" && !m.page.May.All:
		return "No locks that you can read are held."
	case m.filter == "":
		return "No locks are held."
	case m.typing:
		return "No listed lock matches. Press Enter to open the lock with this exact name."
	}
	return "No listed lock matches."
}

// drawKeys renders the last line: the filter being edited, or as many key hints as fit.
func (m *model) drawKeys() line {
	if m.typing {
		return line{{"/" + elide(cli.Printable(m.filter), m.width-2), plain}, {" ", selected}}
	}
	help := []string{"q quit", "Esc back"}
	if m.opened == "" && !m.clients {
		help = []string{"q quit", "Enter open", "/ filter", "c clients", "by: t traffic", "w waiting", "n name"}
		if m.filter != "" {
			help[2] = "Esc clear /" + elide(cli.Printable(m.filter), textMin)
		}
	}
	facts := make([]span, len(help))
	for i, h := range help {
		facts[i].text = h
	}
	return flow(m.width, facts...)[0]
}
