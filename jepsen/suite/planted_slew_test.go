//go:build root && long

package suite

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/overlay"
	"github.com/lockd-io/lockd/test/kit/slew"
)

// TestPlantedSlew is TestPlanted for the workload "slew/daemon". All nodes are fast, so that the
// leader is.
func TestPlantedSlew(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.workload == "slew/daemon" })
	if len(all) == 0 {
		return
	}
	clocks := map[string]slew.Clock{"cmd/lockd": slew.Fast, allProtocols: slew.Slow}
	build := func(t *testing.T, pkg string, fault overlay.Mutant) string {
		flags, err := clocks[pkg].Flags("../..", t.TempDir(), fault...)
		require.NoError(t, err)
		return kit.Build(t, "../../"+pkg, flags...)
	}
	unchanged := make(programs)
	for pkg := range clocks {
		unchanged[pkg] = build(t, pkg, nil)
	}
	plant(t, all, unchanged, func(t *testing.T, pkg string, i int) string { return build(t, pkg, all[i].mutant) })
}
