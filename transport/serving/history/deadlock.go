package history

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// deadlocksMax is how many cycles are kept. One has at most 80 kB, and usually under 1 kB.
const deadlocksMax = 16

// A Deadlock is a cycle for which acquires were rejected. Its slices must not be modified.
type Deadlock struct {
	Locks []string    // sorted; they identify the cycle
	Links []api.Link  // of the last rejection, starting at the rejected request
	At    api.Instant // likewise
	Times uint64
}

// addDeadlock merges cycles on the same locks, so that a client that retries evicts no others.
func (r *Recorder) addDeadlock(refusal *api.Result, now api.Instant) {
	links, ok := refusal.Cycle()
	if !ok {
		return // the response to a duplicate has no cycle
	}
	d := Deadlock{Links: links, At: now, Times: 1}
	for i := range links {
		d.Locks = append(d.Locks, links[i].Name)
	}
	slices.Sort(d.Locks)
	d.Locks = slices.Compact(d.Locks)
	if i := slices.IndexFunc(r.deadlocks, func(old Deadlock) bool { return slices.Equal(old.Locks, d.Locks) }); i >= 0 {
		d.Times += r.deadlocks[i].Times
		r.deadlocks = slices.Delete(r.deadlocks, i, i+1)
	}
	r.deadlocks = slices.Insert(r.deadlocks[:min(len(r.deadlocks), deadlocksMax-1)], 0, d)
}

// Deadlocks returns the last rejected cycles, newest first, regardless of access rights.
func (r *Recorder) Deadlocks() []Deadlock {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.deadlocks)
}
