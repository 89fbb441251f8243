package access

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// The table in testdata/rights.md matches the code.
func TestRightsTable(t *testing.T) {
	table := "| protocol | what | needs |\n|---|---|---|\n"
	all := Needs()
	for i := 0; i < len(all); {
		first, actions := all[i], []string(nil)
		for ; i < len(all) && all[i].Protocol == first.Protocol && needed(&all[i]) == needed(&first); i++ {
			actions = append(actions, "`"+all[i].Action+"`")
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", first.Protocol, strings.Join(actions, ", "), needed(&first))
	}
	markdown.Read(t, "testdata/rights.md").Table("protocol", "what").Check(table, golden.Rewriting())
}

// needed describes what an action needs.
func needed(n *Need) string {
	var rights []string
	for i, name := range rightNames {
		if n.Rights&(1<<i) != 0 {
			rights = append(rights, "`"+name+"`")
		}
	}
	text := strings.Join(rights, " and ")
	switch n.Scope {
	case Public:
		return "nothing"
	case Known:
		return "any right"
	case Somewhere:
		return text + ", on any name"
	case Named:
		return text + ", on each name"
	case Everywhere:
		// Described below.
	}
	if n.Rights&clusterRights == 0 {
		text += ", on all names"
	}
	return text
}

// The table lists each action once, and covers all session commands.
func TestNeeds(t *testing.T) {
	seen := make(map[string]bool)
	for _, n := range Needs() {
		if seen[n.Action] || n.Scope == 0 || (n.Rights == 0) != (n.Scope <= Known) {
			t.Errorf("%+v is there twice, or makes no sense", n)
		}
		seen[n.Action] = true
	}
	for op := range api.Op(255) {
		if op.ClientMaySend() && !seen[op.String()] {
			t.Errorf("%v is missing", op)
		}
	}
}
