package rules

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// The workflow runs the groups in the script's table, so a group without a row would never run.
func TestNightlyListsEveryGroup(t *testing.T) {
	t.Chdir(treeRoot)
	script, err := os.ReadFile(".ci/nightly")
	require.NoError(t, err)
	names := func(pattern string) (found []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(script, -1) {
			found = append(found, string(m[1]))
		}
		require.NotEmpty(t, found, "lines that match %s", pattern)
		return found
	}
	require.ElementsMatch(t, names(`(?m)^group_(\w+)\(\)`), names(`(?m)^(\w+) +\d+ +(?:busy|waits|kubelet) `))
}
