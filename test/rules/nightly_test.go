package rules

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// nightlyRow matches a group's name and minutes in the script's table.
const nightlyRow = `(?m)^(\w+) +(\d+) +(?:any|kubelet) `

// inNightly returns the submatches of each match in .ci/nightly.
func inNightly(t *testing.T, pattern string) [][]string {
	script, err := os.ReadFile(".ci/nightly")
	require.NoError(t, err)
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(string(script), -1)
	require.NotEmpty(t, matches, "lines that match %s", pattern)
	return matches
}

// The workflow runs the groups in the script's table, so a group without a row would never run.
func TestNightlyListsEveryGroup(t *testing.T) {
	t.Chdir(treeRoot)
	names := func(pattern string) (found []string) {
		for _, match := range inNightly(t, pattern) {
			found = append(found, match[1])
		}
		return found
	}
	require.ElementsMatch(t, names(`(?m)^group_(\w+)\(\)`), names(nightlyRow))
}

// A release needs the whole tier on one commit, and the workflow stops a group after 55 minutes.
func TestNightlyFitsIntoFiveHours(t *testing.T) {
	t.Chdir(treeRoot)
	total := 0
	for _, row := range inNightly(t, nightlyRow) {
		minutes, err := strconv.Atoi(row[2])
		require.NoError(t, err)
		assert.LessOrEqual(t, minutes, 45, "minutes of the group %s", row[1])
		total += minutes
	}
	assert.LessOrEqual(t, total, 300, "minutes of all groups: a change that adds some must remove as many")
}
