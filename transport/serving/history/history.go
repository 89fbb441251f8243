// Package history remembers what an operator wants to see after the fact: the load of the last
// minutes, the last rejected deadlocks, the names whose waiters have given up, and the wall-clock
// times of past events.
//
// It is fed by applied entries and keeps machine time. So it needs no timer, costs nothing while
// the node is idle, and is the same on every node, apart from the latencies that a leader measures.
package history

import (
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A Recorder is a node's history. The zero value is ready to use. It is safe for concurrent use.
type Recorder struct {
	mu        sync.Mutex // guards the fields below
	trend     trend
	deadlocks []Deadlock // newest first
	unserved  unserved
	periods   []period // oldest first
}

// Add records the entry that a watched state has just applied, at machine time now.
func (r *Recorder) Add(s *fsm.State, now api.Instant, outcomes []api.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trend.add(s, now)
	for _, w := range s.Unserved() {
		r.unserved.add(&w, now)
	}
	for i := range outcomes {
		o := &outcomes[i]
		if o.Result.Status != api.StatusDeadlock {
			continue
		}
		if resent := o.Event != 0 && (o.Result.Index != s.Applied() || int(o.Result.Order) != i+1); !resent {
			r.addDeadlock(&o.Result, now)
		}
	}
}

// Reset records that entries were skipped. The load until the next entry is unknown, not zero.
func (r *Recorder) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trend, r.unserved = trend{}, unserved{}
}
