//go:build root && long

package suite_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/fleetbed"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

// TestPlantedFleet is TestPlanted for the workload "fleet".
func TestPlantedFleet(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.workload == fleet })
	if len(all) == 0 {
		return
	}
	build := planter(t, all, "./jepsen/internal/clients/fleetreplica")
	unchanged := build(t, overlay.None)
	fmt.Println("| broken | in | command | caught after | how it shows |\n|---|---|---|---|---|")
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			if shows := fleetShows(t, unchanged, p.faults, 1, p.durations()[0]); shows != "" {
				t.Fatalf("without any fault: %s", shows)
			}
			program := build(t, i)
			p.catch(t, func(seed int) (func(time.Duration) string, func()) {
				seed *= 100
				return func(round time.Duration) string {
					seed++
					return fleetShows(t, program, p.faults, seed, round)
				}, func() {}
			})
		})
	}
}

// fleetShows runs the events that match a pattern on a new fleet, and returns the fault's symptom,
// or "" if there is none.
func fleetShows(t *testing.T, program, events string, seed int, lasts time.Duration) (shows string) {
	t.Run(fmt.Sprint(seed), func(t *testing.T) {
		replicas := fleetbed.New(t, fleetbed.Options{Program: program, Dir: t.TempDir()})
		f := fleetTrial{replicas, t, rand.New(rand.NewPCG(uint64(seed), 0))}
		f.scale(3)
		f.runFor(lasts, fleetEventsMatching(regexp.MustCompile(events)))
		if findings := f.Judge().Findings; len(findings) > 0 {
			t.Logf("%v: %q", lasts, findings)
			shows = kindOf(findings[0])
		}
	})
	return shows
}
