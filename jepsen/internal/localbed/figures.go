//go:build linux

package localbed

import (
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// Counts returns how many processes were killed and paused, and how often the disk was full.
func (t *Trial) Counts() (kills, pauses, fullDisks int) {
	for _, f := range t.Injected {
		switch f.Name {
		case pause:
			pauses++
		case FullDisk:
			fullDisks++
		default:
			kills++
		}
	}
	return kills, pauses, fullDisks
}

// WaitsForDead returns the delays between killing a process and granting its locks to waiters,
// shortest first. It ignores those that overlap another fault.
func (t *Trial) WaitsForDead() (all []time.Duration) {
	killedAt, closed, released := make(map[uint64]int64), make(map[uint64]bool), make(map[uint64]bool)
	for _, o := range t.History {
		switch o.Kind {
		case history.Ended:
			killedAt[o.Session] = o.Call
		case history.Close:
			closed[o.Session] = true
		case history.Release:
			released[o.Grant] = true
		default: // the figures need no other operation
		}
	}
	for _, held := range t.History {
		if !grantsOne(&held) || held.Wants[0].Mode != history.Exclusive || closed[held.Session] || released[held.Grant] {
			continue
		}
		from, next := killedAt[held.Session], int64(math.MaxInt64)
		for _, o := range t.History {
			if grantsOne(&o) && o.Wants[0].Name == held.Wants[0].Name && o.Call < from && o.Return > from {
				next = min(next, o.Return)
			}
		}
		disturbed := slices.ContainsFunc(t.Injected, func(f report.Fault) bool {
			return f.Name != kill && f.Name != allKill && f.Begin < next && f.End > from
		})
		if next < math.MaxInt64 && !disturbed {
			all = append(all, time.Duration(next-from))
		}
	}
	slices.Sort(all)
	return all
}

// grantsOne reports whether o is a successful acquire of a single lock.
func grantsOne(o *history.Op) bool {
	return o.Kind == history.Acquire && o.Status == history.OK && len(o.Wants) == 1
}
