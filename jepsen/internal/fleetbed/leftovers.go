//go:build linux

package fleetbed

import (
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/leftover"
)

// listEvery is the interval between two requests for a listing.
const listEvery = 500 * time.Millisecond

// Leftovers returns the holders that are no running replica's, even after several TTLs in which the
// fleet has responded. The error is leftover.ErrUnread.
func (f *Fleet) Leftovers() ([]checker.Leftover, error) {
	running := f.Running()
	if len(running) == 0 {
		return nil, fmt.Errorf("%w: no replica runs", leftover.ErrUnread)
	}
	reader := running[0]
	var responsive time.Duration
	for began := time.Now(); time.Since(began) < 2*stuckAfter; {
		seen := len(reader.journal())
		reader.signal(syscall.SIGUSR1)
		time.Sleep(listEvery)
		states := reader.journal()[seen:]
		at := slices.IndexFunc(states, func(s history.ReplicaState) bool { return s.Listing != nil })
		if at < 0 {
			continue
		}
		responsive += listEvery
		if left := unexplained(states[at].Listing, running); len(left) == 0 || responsive >= stuckAfter {
			return left, nil
		}
	}
	return nil, fmt.Errorf("%w: %v does not list them", leftover.ErrUnread, reader)
}

// unexplained recognizes a replica's session by the lock that it keeps while it runs.
func unexplained(listing map[string][]history.Holder, running []*Replica) (left []checker.Leftover) {
	alive := make(map[uint64]bool)
	for _, r := range running {
		for _, h := range listing[fmt.Sprint("kept/", r.number)] {
			alive[h.Session] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listing)) {
		for _, h := range listing[name] {
			if !alive[h.Session] {
				left = append(left, checker.Leftover{Name: name, Holder: h})
			}
		}
	}
	return left
}
