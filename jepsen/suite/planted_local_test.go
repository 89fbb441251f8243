//go:build root && long

package suite_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// isLocal reports whether the fault is in the host-local backend.
func (p *plantedFault) isLocal() bool { return strings.HasPrefix(p.mutant[0].File, "lockapi/local/") }

// TestPlantedLocal is TestPlanted for lockapi/local.
func TestPlantedLocal(t *testing.T) {
	t.Parallel()
	all := selected(t, func(p plantedFault) bool { return p.isLocal() })
	if len(all) == 0 {
		return
	}
	binary := filepath.Join(t.TempDir(), "clients")
	buildLocalClients(t, binary)
	for seed := 1; seed <= 2; seed++ {
		if shows := localShows(t, binary, all[0].workload, seed, 10*time.Second); shows != "" {
			t.Fatalf("without any fault: %s", shows)
		}
	}
	fmt.Println("| broken | in | command | caught after | how it shows |\n|---|---|---|---|---|")
	for _, p := range all {
		t.Run(p.name, func(t *testing.T) {
			buildLocalClients(t, binary, p.mutant...)
			p.catch(t, func(seed int) (func(time.Duration) string, func()) {
				seed *= 100
				return func(round time.Duration) string {
					seed++
					return localShows(t, binary, p.workload, seed, round)
				}, func() {}
			})
		})
	}
}

// localShows runs clients for a while and returns the fault's symptom, or "" if there is none.
func localShows(t *testing.T, binary, workload string, seed int, lasts time.Duration) (shows string) {
	t.Run(fmt.Sprint(seed), func(t *testing.T) {
		l := newLocalTrial(t, binary, workload, seed%2 == 0, uint64(seed))
		l.run(t.Context(), lasts)
		if findings, _ := l.judge(); len(findings) > 0 {
			t.Logf("%v: %.500s", lasts, findings[0])
			shows = kindOf(findings[0])
		}
	})
	return shows
}
