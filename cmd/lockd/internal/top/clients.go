package top

import (
	"cmp"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// drawClients renders the heaviest clients and their blockers, within a limit of lines.
func (m *model) drawClients(at time.Time, limit int) []line {
	holder := make(map[string]string, len(m.page.Locks))
	for _, l := range m.page.Locks {
		if len(l.Holders) > 0 {
			holder[l.Name] = who(l.Holders[0].Who)
		}
	}
	t := table{columns: []column{{title: "CLIENT"}, {title: "HOLDS", rank: 3}, {title: "WAITS FOR", rank: 1},
		{title: "HELD BY", rank: 2}}}
	for _, s := range m.page.Sessions {
		blocker := "-"
		if len(s.Waits) > 0 {
			blocker = cmp.Or(holder[s.Waits[0]], "-")
		}
		t.rows = append(t.rows, row{cells: []string{
			who(overview.Who{Session: s.Session, Label: s.Label}), names(s.Holds, s.HoldCount),
			names(s.Waits, s.WaitCount), blocker,
		}})
	}
	if len(t.rows) == 0 {
		return wrap(span{m.emptyText(at), plain}, m.width, limit)
	}
	return t.drawLimited(m.width, limit)
}

// names returns the first name, and how many more there are.
func names(some []string, all int) string {
	if len(some) == 0 {
		return "-"
	}
	text := cli.Printable(some[0])
	if all > 1 {
		text += " and " + number(all-1) + " more"
	}
	return text
}
