package wait

import (
	"context"
	"sync"
)

// A Slot admits one task at a time, serving identities round-robin however many tasks each has. The
// zero value is free. It is safe for concurrent use.
type Slot struct {
	mu      sync.Mutex // guards the fields below
	busy    bool
	waiting Turns[chan struct{}] // closed when the task is admitted
	may     func(identity string) bool
}

// Restrict admits only the identities for which may returns true, until the next call. may must not
// block; nil admits all.
func (s *Slot) Restrict(may func(identity string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.may = may
	if !s.busy {
		s.next()
	}
}

// Enter waits until the task is admitted; the caller must then call Leave. If ctx ends first, Enter
// returns its error and the task is not admitted.
func (s *Slot) Enter(ctx context.Context, identity string) error {
	s.mu.Lock()
	t := s.waiting.Add(identity, make(chan struct{}))
	if !s.busy {
		s.next()
	}
	s.mu.Unlock()
	select {
	case <-t.Value:
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-t.Value: // admitted too late: pass the slot on
		s.next()
	default:
		s.waiting.Remove(t)
	}
	return ctx.Err()
}

// Leave frees the slot.
func (s *Slot) Leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next()
}

func (s *Slot) next() {
	t := s.waiting.Next(s.may)
	s.busy = t != nil
	if s.busy {
		close(t.Value)
	}
}
