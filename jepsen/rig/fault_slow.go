//go:build linux

package rig

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/wait"
)

// A slow disk lies between a healthy disk and a hung one. A timeout that covers one fsync might not
// cover several, and a slow node can hurt its peers more than a dead one. Other faults come on top:
// for example, the leader dies while a follower's disk is slow.
//
// The rig slows a disk by repeatedly freezing its file system, with brief thaws in between. A write
// and its fsync wait for the rest of the current freeze. This avoids a tracer, whose overhead would
// slow down the whole host. Freezing syncs the disk, so a concurrent power failure loses less than
// usual.

const (
	// thawedFor is the window in which a slow disk accepts writes.
	thawedFor = 5 * time.Millisecond
	// growsFor is the ramp-up time of a disk that slows down gradually.
	growsFor = 8 * time.Second
)

// slowness lists the maximum write latencies from which the nemesis chooses. A node considers a
// disk hung if it stalls for a few seconds.
var slowness = []time.Duration{30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond,
	800 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second}

func slowFaults() []Fault {
	beside := slowDisks("a follower's disk is slow", follower)
	beside.serves = true // the other nodes form a quorum
	return []Fault{beside, slowDisks("the leader's disk is slow", leader),
		slowDisks("all disks but one are slow", allButOne), slowDisks("all disks are slow", all)}
}

func slowDisks(name string, who selector) Fault {
	return Fault{Name: name, target: targetSlow, probe: canFreeze,
		begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
			nodes, most, hit := who(ctx, r, rng), slowness[rng.IntN(len(slowness))], ""
			pause := func(time.Duration) time.Duration { return most }
			if hit = fmt.Sprintf("%s, %v", idsOf(nodes), most); rng.IntN(2) == 0 {
				hit += " after a ramp-up"
				pause = func(since time.Duration) time.Duration { return most * min(since, growsFor) / growsFor }
			}
			var ends []func()
			for _, n := range nodes {
				ends = append(ends, n.disk.slow(pause))
			}
			return func() error {
				for _, end := range ends {
					end()
				}
				return r.Start() // a node might have exited, taking the disk for hung
			}, hit, nil
		}}
}

// slow repeatedly freezes the file system until end is called. pause maps the time since the start
// to the length of a freeze.
func (d *volume) slow(pause func(since time.Duration) time.Duration) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for began := time.Now(); ctx.Err() == nil; wait.For(ctx, nil, thawedFor) {
			if thaw, err := d.freeze(); err == nil {
				wait.For(ctx, nil, pause(time.Since(began)))
				_ = thaw()
			}
		}
	}()
	return func() { cancel(); <-done }
}

// freeze makes writes and fsyncs wait until thaw is called. Until then the volume stays mounted.
func (d *volume) freeze() (thaw func() error, err error) {
	d.mu.Lock()
	defer func() {
		if err != nil {
			d.mu.Unlock()
		}
	}()
	if !d.mounted {
		return nil, errors.New("not mounted")
	}
	dir, err := os.Open(d.dir)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlSetInt(int(dir.Fd()), fiFreeze, 0); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return func() error {
		defer d.mu.Unlock()
		return errors.Join(unix.IoctlSetInt(int(dir.Fd()), fiThaw, 0), dir.Close())
	}, nil
}

// FIFREEZE and FITHAW from linux/fs.h.
const (
	fiFreeze = 0xC0045877
	fiThaw   = 0xC0045878
)

// canFreeze returns an error if file systems cannot be frozen here.
func canFreeze(r *Rig) error {
	thaw, err := r.Nodes[0].disk.freeze()
	if err != nil {
		return fmt.Errorf("freeze a file system: %w", err)
	}
	return thaw()
}
