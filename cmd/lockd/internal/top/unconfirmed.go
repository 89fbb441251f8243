package top

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/transport/serving/overview"
)

// isSilent reports whether the node has stopped responding.
func (m *model) isSilent(at time.Time) bool {
	return m.err != nil || at.Sub(m.heard) > overview.SilenceMax
}

// isCurrent reports whether the page can be shown as the cluster's state.
func (m *model) isCurrent(at time.Time) bool {
	return !m.isSilent(at) && m.page.Unconfirmed == nil
}

// describeAge says why the page is not current, and where else to look.
func (m *model) describeAge(at time.Time) string {
	node, age := m.page.Cluster.Node, at.Sub(m.heard).Milliseconds()
	text := node + " is not up to date."
	switch {
	case m.err != nil:
		text = "No node responds; retrying."
	case m.isSilent(at):
		text = node + " does not respond."
	}
	switch u := m.page.Unconfirmed; {
	case u == nil:
		text += fmt.Sprintf(" This data is %s old.", duration(age))
	case u.Age == nil:
		text += " No quorum has confirmed its data since it started."
	default:
		text += fmt.Sprintf(" This data is up to %s old.", duration(*u.Age+age))
	}
	if m.err != nil {
		return text + " " + reasons(m.err)
	}
	var others []string
	for _, n := range m.page.Nodes {
		if n.ID != node {
			others = append(others, n.Address)
		}
	}
	if others != nil {
		text += " Try another node: --endpoints " + strings.Join(others, ",")
	}
	return text
}

// none is what stands for an empty list.
func (m *model) none(at time.Time) string {
	if m.isCurrent(at) {
		return "none"
	}
	return overview.KindUnknown
}

// doubt removes from a row of the list of locks what would say that nothing is there.
func doubt(cells []string, l *overview.Lock) {
	if l.HolderCount == 0 {
		cells[1] = overview.KindUnknown
	}
	if l.WaiterCount == 0 {
		cells[3] = "-"
	}
	cells[4] = "-"
}
