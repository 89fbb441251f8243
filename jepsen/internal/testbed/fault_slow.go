//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// A slow disk lies between a healthy disk and a hung one. A timeout that covers one fsync might not
// cover several, and a slow node can hurt its peers more than a dead one. Other faults come on top:
// for example, the leader dies while a follower's disk is slow.

// growsFor is the ramp-up time of a disk that slows down gradually.
const growsFor = 8 * time.Second

// slowness lists the maximum write latencies from which the nemesis chooses. A node considers a
// disk hung if it stalls for a few seconds.
var slowness = []time.Duration{30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond,
	800 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second}

func slowFaults() []Fault {
	beside := slowDisks("follower-slow-disk", follower)
	beside.serves = true // the other nodes form a quorum
	return []Fault{beside, slowDisks("slow-disk", leader),
		slowDisks("majority-slow-disk", allButOne), slowDisks("all-slow-disk", all)}
}

func slowDisks(name string, who selector) Fault {
	return Fault{Name: name, target: targetSlow, root: true, probe: canFreeze,
		begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
			nodes := who(ctx, r, rng)
			if !anyUp(nodes...) {
				return nil, "", errCannotAct
			}
			most := slowness[rng.IntN(len(slowness))]
			hit := ""
			pause := func(time.Duration) time.Duration { return most }
			hit = fmt.Sprintf("%s, %v", idsOf(nodes), most)
			if rng.IntN(2) == 0 {
				hit += " after a ramp-up"
				pause = func(since time.Duration) time.Duration { return most * min(since, growsFor) / growsFor }
			}
			var ends []func()
			for _, n := range nodes {
				ends = append(ends, n.volume.Slow(pause))
			}
			return func() error {
				for _, end := range ends {
					end()
				}
				return r.Start() // a node might have exited, taking the disk for hung
			}, hit, nil
		}}
}

// canFreeze returns an error if file systems cannot be frozen here.
func canFreeze(r *Rig) error {
	thaw, err := r.Nodes[0].volume.Freeze()
	if err != nil {
		return fmt.Errorf("freeze a file system: %w", err)
	}
	return thaw()
}
