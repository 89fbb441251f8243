//go:build root && long

package suite

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

var rootless = flag.Bool("rootless", false, "TestPlanted tries the nodes' faults once against lockd-jepsen run")

// plantRootless prints which of the faults in nodes `lockd-jepsen run` detects, and why it misses
// the others. A miss without a known reason is a failure.
func plantRootless(t *testing.T) {
	all := selected(t, func(p plantedFault) bool {
		return p.isOnCluster() && !p.clients && p.language == ""
	})
	build := planter(t, all, "./cmd/lockd")
	fmt.Println("| broken | last run | outcome |\n|---|---|---|")
	t.Run("nothing", func(t *testing.T) {
		lockd := build(t, overlay.None)
		t.Parallel()
		r, err := rootlessRun{lasts: 30 * time.Second}.run(t, lockd)
		require.NoError(t, err)
		require.Equal(t, jepsen.Pass, r.Verdict, r.Findings)
	})
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			lockd := build(t, i)
			t.Parallel() // after the build, so that builds do not overlap
			last, outcome := p.catchRootless(t, lockd)
			fmt.Printf("| %s | `%v` | %.200s |\n", p.name, last, outcome)
		})
	}
}

// catchRootless tries a short run, the default run, and one with only the faults that expose p.
func (p *plantedFault) catchRootless(t *testing.T, lockd string) (last rootlessRun, outcome string) {
	runs := []rootlessRun{{lasts: 10 * time.Second}, {lasts: time.Minute}}
	why := ""
	switch {
	case workload.Names(p.workload, "") == nil:
		runs = runs[:1]
		why = "it needs the workload " + p.workload
	case p.faults != "":
		runs = []rootlessRun{runs[1], {lasts: time.Minute, only: p.faults}}
		if p.rare {
			why = "it shows only by coincidence"
		}
	}
	for _, run := range runs {
		r, err := run.run(t, lockd)
		if errors.Is(err, ErrNoFault) {
			return last, "missed: " + err.Error()
		}
		require.NoError(t, err)
		last = run
		// As with root, a cluster that does not recover counts, but a search timeout does not.
		for _, found := range r.Findings {
			if r.Verdict != jepsen.Pass && !isSearchTimeout(found) {
				return last, fmt.Sprintf("%s: %s", r.Verdict, kindOf(found))
			}
		}
	}
	if why == "" {
		why = "no known reason"
		t.Error("not caught")
	}
	return last, "missed: " + why
}

// A rootlessRun has the flags of `lockd-jepsen run` that differ from the defaults.
type rootlessRun struct {
	lasts time.Duration
	only  string
}

func (r rootlessRun) String() string {
	if r.only == "" {
		return fmt.Sprint("--time ", r.lasts)
	}
	return fmt.Sprintf("--time %v --only '%s'", r.lasts, r.only)
}

func (r rootlessRun) run(t *testing.T, lockd string) (*Outcome, error) {
	o := Options{Time: r.lasts, Seed: 1, Nodes: 3, Only: regexp.MustCompile(r.only), Lockd: lockd, proxies: true}
	return workloadNamed(DefaultName).Run(t.Context(), o, t.TempDir())
}
