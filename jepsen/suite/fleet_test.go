//go:build root

package suite_test

import (
	"flag"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/fleetbed"
	"github.com/lockd-io/lockd/test/kit"
)

var everyEvent = flag.Bool("every-event", false, "run each event of the workload fleet, even if that exceeds -duration")

// TestFleet deploys, scales and breaks replicas that embed lockd, within what package fleet
// guarantees. Holds must not overlap, tokens must increase, one cluster must grant at a time and
// survive most events, and every replica must be granted a lock again after each event.
func TestFleet(t *testing.T) {
	chooseSeed()
	t.Run("fleet", func(t *testing.T) {
		pattern, err := regexp.Compile(*only)
		require.NoError(t, err)
		events := fleetEventsMatching(pattern)
		if len(events) == 0 { // the pattern might be for the other workloads
			t.Logf("no event of a fleet is called %q, so all of them run", *only)
			events = fleetEvents()
		}
		f := fleetTrial{newFleet(t, buildReplica(t), false), t, rand.New(rand.NewPCG(*seed, 0))}
		t.Logf("seed %d", *seed)
		defer func() { // even if the fleet is stuck
			v := f.Check()
			t.Logf("checked %d holds in %d successive clusters", v.Holds, v.Clusters)
			if v.Holds == 0 {
				t.Error("no lock was held")
			}
		}()
		f.scale(*nodeCount)
		began := time.Now()
		if *everyEvent {
			f.runEach(events)
		}
		f.runFor(*duration-time.Since(began), events)
	})
}

func buildReplica(t testing.TB) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "fleetreplica")
	kit.Run(t, "go", "build", "-o", program, "../internal/clients/fleetreplica")
	return program
}

func newFleet(t testing.TB, program string, idle bool) *fleetbed.Fleet {
	t.Helper()
	dir := filepath.Join(*reportDir, t.Name())
	if *reportDir == "" {
		dir = t.TempDir()
	}
	return fleetbed.New(t, fleetbed.Options{Program: program, Dir: dir, Idle: idle})
}
