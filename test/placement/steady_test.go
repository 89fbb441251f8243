//go:build long

package placement

import (
	"flag"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var steady = flag.Duration("steady", 2*time.Minute, "how long TestEqualVotersDoNotFlap runs")

// metric returns the value of a series without labels.
func metric(t *testing.T, n *launcher.Node, name string) int {
	t.Helper()
	page, err := launcher.Get(t.Context(), "http://"+n.Address+"/metrics")
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(page), "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.Atoi(text)
	require.NoError(t, err)
	return value
}

// Three equal voters are idle and saturated in turn. Load makes the leader look worse than its
// followers, but would do the same to each of them.
func TestEqualVotersDoNotFlap(t *testing.T) {
	c := servers.StartLockd(t, 3)
	_, leader := c.Roles(t)
	term := metric(t, leader, "lockd_raft_term")
	phase := min(*steady/2, time.Minute)
	for round := range int(*steady / (2 * phase)) {
		time.Sleep(phase)
		streams := []string{"256", "2"}[round%2] // many goroutines in the leader, or large entries
		out, err := exec.CommandContext(t.Context(), c.Binary, "bench", "--endpoints", c.Nodes.Endpoints(),
			"--clients", "1024", "--streams", streams, "--duration", phase.String()).CombinedOutput()
		t.Logf("\n%s", out)
		require.NoError(t, err)
		assert.NotContains(t, string(out), "errors; the first", "load alone has cost a lock, or failed a call")
	}
	transfers, elections := 0, 0
	for _, n := range c.Nodes {
		transfers += metric(t, n, "lockd_placements_total")
		elections = max(elections, metric(t, n, "lockd_raft_term")-term)
		for line := range strings.Lines(n.Latest().Stderr.String()) {
			if strings.Contains(line, "better-placed") {
				t.Log(line)
			}
		}
	}
	t.Logf("in %v: %d transfers, and %d elections including theirs", *steady, transfers, elections)
	if transfers > 1 {
		t.Error("leadership flaps")
	}
}
