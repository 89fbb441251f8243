//go:build system

package systemtest

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/jepsen/systemtest/require"
)

// The programs in examples/http exclude each other and get distinct tokens, even when the leader
// dies.
func TestLanguages(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	var all []*process
	for _, command := range [][]string{{"python3", "../../examples/http/lock.py"},
		{"node", "../../examples/http/lock.mjs"}, {"python3", "../../examples/http/lock.py"}} {
		all = append(all, start(t, exec.Command(command[0], append(command[1:], c.endpoints(), "a/b")...)))
	}
	require.Eventually(t, "one has the lock", func() bool {
		return slices.ContainsFunc(all, func(p *process) bool { return strings.Contains(p.out.String(), "step 0") })
	})
	leader := c.leader()
	leader.kill()
	leader.wait(t)
	tokens := make(map[string]bool)
	for _, p := range all {
		p.assertExit(t, 0)
		steps := strings.Fields(p.out.String())
		if len(steps) != 3*5 || steps[1] != "0" || steps[4] != steps[14] {
			t.Errorf("its steps are\n%s", p.out.String())
			continue
		}
		tokens[steps[4]] = true
	}
	if len(tokens) != len(all) {
		t.Errorf("%d programs had the tokens %v", len(all), tokens)
	}
}
