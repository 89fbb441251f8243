package access

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

// The table in docs/reference/rights.md matches the code.
func TestRightsInDocumentation(t *testing.T) {
	const page, begin = "../../../docs/reference/rights.md", "| protocol | what | needs |\n"
	table := begin + "|---|---|---|\n"
	all := Needs()
	for i := 0; i < len(all); {
		first, actions := all[i], []string(nil)
		for ; i < len(all) && all[i].Protocol == first.Protocol && needed(&all[i]) == needed(&first); i++ {
			actions = append(actions, "`"+all[i].Action+"`")
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", first.Protocol, strings.Join(actions, ", "), needed(&first))
	}
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), begin)
	old, after, _ := strings.Cut(begin+rest, "\n\n")
	switch {
	case !found:
		t.Fatalf("%s has no table that begins with %q", page, begin)
	case old+"\n" == table:
	case golden.Rewriting():
		require.NoError(t, os.WriteFile(page, []byte(before+table+"\n"+after), 0o644))
	default:
		t.Errorf("the table in %s differs (write it with -args -rewrite):\n%s", page, table)
	}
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
