//go:build root && long

package suite_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/slew"
)

// TestPlantedSlew is TestPlanted for the workload "slew-daemon". All nodes are fast, so that the
// leader is.
func TestPlantedSlew(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.workload == slewDaemon })
	if len(all) == 0 {
		return
	}
	nodes, clients := slew.Fast.Build(t, "../..", "cmd/lockd"), slew.Slow.Build(t, "../..", allProtocols)
	fmt.Println("| broken | in | command | caught after | how it shows |\n|---|---|---|---|---|")
	for _, p := range all {
		t.Run("nothing/"+p.name, func(t *testing.T) {
			t.Parallel()
			checkBaseline(t, p, nodes, clients)
		})
		t.Run(p.name, func(t *testing.T) {
			nodes, clients := nodes, clients
			switch {
			case p.language != "": // runSlewed plants it
			case p.clients:
				clients = slew.Slow.Build(t, "../..", allProtocols, p.mutant...)
			default:
				nodes = slew.Fast.Build(t, "../..", "cmd/lockd", p.mutant...)
			}
			t.Parallel() // after the build, so that builds do not overlap
			checkCaught(t, p, nodes, clients)
		})
	}
}

// runSlewed runs the fault's clients with slow clocks, and returns the first violation.
func (e *experiment) runSlewed(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	flags := []string{"-only", e.only, "-names", "a", "-partition-go"}
	if e.language != "" {
		dir := t.TempDir()
		require.NoError(t, e.mutant.CopyScripts("../..", "clients", dir))
		flags = append(flags, "-clients", filepath.Join(dir, "clients"))
	}
	return firstViolation(runWithoutFaults(t, slowScripts(t, e.togetherCommand(lasts, flags...))))
}
