//go:build root

package suite_test

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/slew"
)

// slewOscillator is the workload in which the nodes' raw clocks are fast too, and so machine time.
// That uses up nearly all of the margin, so the clients' clocks are right.
const slewOscillator = "slew-oscillator"

// marginClients selects the clients whose leases have lockd's safety margin, and the operator.
const marginClients = "^lockapi|^lockd run|Python|JavaScript|operator"

const allProtocols = "jepsen/internal/clients/allprotocols"

// prepareSlewed gives the nodes these clocks in turn.
func prepareSlewed(clocks ...slew.Clock) func(*testing.T, *testbed.Rig, string) error {
	return func(t *testing.T, r *testbed.Rig, _ string) error {
		var programs []string
		for _, clock := range clocks {
			programs = append(programs, clock.Build(t, "../..", "cmd/lockd"))
		}
		for i, n := range r.Nodes {
			n.Program = programs[i%len(programs)]
		}
		return nil
	}
}

// slowScripts slows the clocks of the Python and JavaScript processes that a command starts.
func slowScripts(t *testing.T, cmd *exec.Cmd) *exec.Cmd {
	dir, err := filepath.Abs("testdata/slow")
	require.NoError(t, err)
	cmd.Env = append(cmd.Environ(), "PYTHONPATH="+dir,
		fmt.Sprintf("NODE_OPTIONS=--require %q", filepath.Join(dir, "preload.cjs")))
	return cmd
}

// startSlewed is startClients for the workloads with slewed clocks.
func (run *trial) startSlewed() func(context.Context) clientResult {
	t := run.t
	if run.workload == slewOscillator {
		cmd := run.togetherCommand("-partition-go")
		cmd.Args = append(cmd.Args, "-only", cmp.Or(*clients, marginClients)) // the last one counts
		return run.startTraced(cmd)
	}
	run.binary = slew.Slow.Build(t, "../..", "cmd/lockd") // for `lockd run`
	return run.startTraced(slowScripts(t, run.clientsCommand(slew.Slow.Build(t, "../..", allProtocols), "-partition-go")))
}

// expiryTallies counts the holds that each library has given up in a partition. Without them, the
// clocks would not matter.
func expiryTallies(trace *history.Trace) (all []tally) {
	for _, by := range []string{"lockapi, partitioned", "Python", "JavaScript"} {
		all = append(all, tallyOf("holds lost in a partition by "+by, trace.Events, func(e history.Event) bool {
			return e.Kind == history.Partitioned && strings.HasPrefix(e.By, by) &&
				slices.ContainsFunc(trace.Attempts, func(t history.Attempt) bool {
					return t.By == e.By && t.Lost && e.From < t.To && t.To < e.To
				})
		}))
	}
	return all
}
