//go:build long

package wholecluster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

const (
	// historiesPerRound run in parallel. Two consecutive seeds are a fixed cluster and a fleet.
	historiesPerRound = 2
	// historiesMax ends a test whose histories lack a kind of fault. About 20 are usual.
	historiesMax = 100
)

// Grants resume within each fault's limit, in the random histories of TestWholeCluster.
func TestRecoveryTimes(t *testing.T) {
	kinds := append(namesOf(announcedFaults, silentFaults), grayKind, distantKind)
	checkTimes(t, newPlan, func(all costs) []distribution { return distributionsOf(all, kinds) })
}

// This test has only crashes of the leader, so it is quick enough to run against a planted fault.
//
//fault:slow-failover
func TestFailoverTimes(t *testing.T) {
	crash := step{events: []event{{fault: processCrash, atLeader: true, pause: time.Second}}}
	planOf := func(seed uint64) plan {
		return plan{shape: shapes[seed%2], seed: seed, delay: time.Millisecond, steps: slices.Repeat([]step{crash}, 15)}
	}
	checkTimes(t, planOf, func(all costs) []distribution {
		return []distribution{{processCrash.name, all.ofKind(processCrash.name), kindPercentile}}
	})
}

// checkTimes runs histories until each distribution has enough samples, and at least -histories of
// them. It then prints the distributions, and checks their percentiles.
func checkTimes(t *testing.T, planOf func(seed uint64) plan, divide func(costs) []distribution) {
	var (
		mu  sync.Mutex // guards all
		all costs
	)
	first, count := cmp.Or(*firstSeed, rand.Uint64N(1e9)), 0
	needsMore := func() bool {
		return count < *histories ||
			count < historiesMax && slices.ContainsFunc(divide(all), distribution.isTooSmall)
	}
	for needsMore() {
		t.Run(fmt.Sprint("round=", count/historiesPerRound), func(t *testing.T) { // returns after its histories
			for range historiesPerRound {
				seed := first + uint64(count)
				count++
				bubble.Run(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
					more := run(t, planOf(seed))
					mu.Lock()
					defer mu.Unlock()
					all = append(all, more...)
				})
			}
		})
	}
	each := divide(all)
	t.Logf("%d histories from seed %d:\n%s", count, first, tableOf(each))
	assert.NoError(t, checkAll(each))
}
