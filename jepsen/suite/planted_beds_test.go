//go:build root && long

package suite

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/localbed"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/overlay"
	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// TestPlantedFleet is TestPlanted for the workload fleet.
func TestPlantedFleet(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.workload == "fleet" })
	if len(all) == 0 {
		return
	}
	build := planter(t, all, "./"+fleetReplica)
	plantInRows(t, all, func(t *testing.T, fault int) Options {
		return Options{Replace: programs{fleetReplica: build(t, fault)}}
	})
}

// TestPlantedPauses is TestPlanted for the workload pauses, whose clients are lockd-jepsen.
func TestPlantedPauses(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.workload == "pauses" })
	if len(all) == 0 {
		return
	}
	build := planter(t, all, "./cmd/lockd-jepsen")
	plantInRows(t, all, func(t *testing.T, fault int) Options {
		return Options{Lockd: servers.Program(t), Jepsen: build(t, fault)}
	})
}

// TestPlantedLocal is TestPlanted for lockapi/local.
func TestPlantedLocal(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.isLocal() })
	if len(all) == 0 {
		return
	}
	plantInRows(t, all, func(t *testing.T, fault int) Options {
		if fault == overlay.None {
			return Options{}
		}
		description, err := all[fault].mutant.Write("../..", t.TempDir(), localbed.SmallLogs()...)
		require.NoError(t, err)
		return Options{Replace: programs{hostLocal: kit.Build(t, "../../"+hostLocal, "-overlay", description)}}
	})
}

// lostSuccessCommit is release 0.2.0, whose clients lose a success if its session ends first.
const lostSuccessCommit = "ed0eb4522fcd00b59cda84b5b5f56a0a6c9f56dd"

// TestPlantedOldClients checks that the workload tickets finds the locks that the clients of 0.2.0
// leave behind, and none when this tree's clients run the same jobs.
func TestPlantedOldClients(t *testing.T) {
	t.Parallel()
	if *plantedPattern != "" || *rootless { // those select marked faults
		return
	}
	source, err := revision.Source(t.Context(), lostSuccessCommit)
	require.NoError(t, err)
	driver := filepath.Join(t.TempDir(), "godriver")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-C", source, "-o", driver, "./"+goDriver).CombinedOutput()
	require.NoError(t, err, "%s", out)

	w := workloadNamed("tickets")
	c := w.bed.(cluster)
	c.clients = queuedJobs{basic: true}
	c.disturb = func(ctx context.Context, t *trial) { wait.For(ctx, nil, t.Time) }
	c.quiet = time.Nanosecond
	w.bed = c
	o := Options{Time: 45 * time.Second, Seed: 1, Nodes: 3, Lockd: servers.Program(t)}
	require.Empty(t, symptom(t, w, o), "with this tree's clients")

	o.Replace = programs{goDriver: driver, "clients": filepath.Join(source, "clients")}
	shows := ""
	for ; shows == "" && o.Seed <= 5; o.Seed++ {
		shows = symptom(t, w, o)
	}
	require.Equal(t, "a lock was left behind", shows)
}

// plantInRows checks that each fault is caught by its workload just as the table has it, and that
// the workload finds nothing without the fault. with returns the programs with a fault or none.
func plantInRows(t *testing.T, all []plantedFault, with func(t *testing.T, fault int) Options) {
	printTableHead()
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			run := func(o Options, seed int, lasts time.Duration) string {
				o.Time, o.Seed, o.Nodes = lasts, uint64(seed), 3
				if p.faults != "" {
					o.Only = regexp.MustCompile(p.faults)
				}
				return symptom(t, workloadNamed(p.workload), o)
			}
			require.Empty(t, run(with(t, overlay.None), 1+i, 10*time.Second), "without any fault")
			planted := with(t, i)
			p.catch(t, func(seed int, round time.Duration) string {
				shows := run(planted, seed, round)
				require.NotContains(t, shows, "the fleet is broken", "a fleet that is stuck proves nothing")
				return shows
			})
		})
	}
}
