package main

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

var (
	duration = flag.Duration("duration", 0, "how long TestFullMemory repeats its trials; each runs at least once")
	streams  = flag.Int("streams", 1, "how many trials of each backend TestFullMemory runs at a time")
)

// The Redis backend has one holder at a time when a lock expires on servers that are out of memory.
func TestFullMemory(t *testing.T) {
	program := kit.Build(t, "github.com/lockd-io/lockd/jepsen/adapters/lockd")
	t.Chdir("..") // the adapter's scripts are relative to it
	faults := blackbox.Faults()
	fault := faults[slices.IndexFunc(faults, func(f blackbox.Fault) bool { return f.Name == "full-memory" })]
	end := time.Now().Add(*duration)
	var all sync.WaitGroup
	defer all.Wait()
	for _, variant := range []string{"redis", "redlock"} {
		adapter := clientdriver.Options{Command: []string{program, variant}}
		service, err := blackbox.Describe(t.Context(), adapter)
		require.NoError(t, err)
		service.Start = "export AOF=yes; " + service.Start // or the backend would refuse this TTL
		// With a short TTL, a holder without a key would renew, and so notice, before a second
		// waiter could pass its queue position.
		trial := blackbox.Trial{Program: adapter, Service: *service, Fault: fault, TTL: 16 * time.Second}
		for range *streams {
			all.Go(func() {
				for again := true; again; again = time.Now().Before(end) && !t.Failed() {
					runTrial(t, trial)
				}
			})
		}
	}
}

// runTrial runs a trial with a new seed.
func runTrial(t *testing.T, trial blackbox.Trial) {
	trial.Seed = rand.Uint64N(1e6)
	r, err := trial.Run(t.Context())
	t.Logf("%s, seed %d: %s, %d updates, %d losses", trial.Service.Name, r.Seed, r.Verdict, r.Updates, r.Losses)
	if err != nil || r.Verdict != verdict.Pass {
		t.Errorf("seed %d: %s (error: %v)\n%s", r.Seed, r.Reason, err, strings.Join(r.Timeline, "\n"))
	}
}
