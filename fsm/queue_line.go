package fsm

import "github.com/lockd-io/lockd/fsm/internal/ordered"

// A lock's line is the part of its queue that blocks later requests. It omits the waiters that
// re-enter the lock (grant_reentry.go), and those whose clients are absent (queue_absence.go).

// overtakes reports whether a request would overtake a waiter in the lock's queue.
func (s *State) overtakes(l *lock, r *request) bool {
	first := s.firstInLine(l)
	//fault:queue-jumping false
	return first != nil && first.beforeIn(l.name, r)
}

// firstInLine returns the first waiter that blocks later requests for the lock, or nil: the first
// in State.lines that does not yield.
func (s *State) firstInLine(l *lock) (first *waiter) {
	if l.waiting == 0 {
		return nil
	}
	yielding := 0
	ordered.AscendFrom(s.lines, s.probe.inner.firstOf(l.name), func(e *queueEntry) bool {
		if e.spec.Name != l.name {
			return false
		}
		if yielding < yieldingMax && s.yields(l, e) { // not plain
			yielding, s.steps = yielding+1, s.steps+1
			return true
		}
		first = e.waiter
		return false
	})
	return first
}

// joinLine puts an entry in line, unless it already is.
func (s *State) joinLine(e *queueEntry) {
	if _, was := s.lines.ReplaceOrInsert(e); !was {
		s.demands.add(e.spec.Name, demand{awaited: int64(e.spec.Permits)}) // hook
	}
}

// leaveLine takes an entry out of line, if it is in line.
func (s *State) leaveLine(e *queueEntry) {
	if _, was := s.lines.Delete(e); was {
		s.demands.add(e.spec.Name, demand{awaited: -int64(e.spec.Permits)}) // hook
	}
}
