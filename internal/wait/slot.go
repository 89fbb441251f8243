package wait

import (
	"context"
	"sync"
)

// A Slot is for tasks that run one at a time. Identities take turns, however many tasks they have. The zero value
// is free. All methods are safe for concurrent use.
type Slot struct {
	mu      sync.Mutex // guards the fields below
	busy    bool
	waiting Turns[chan struct{}] // closed when it is the turn of a task
	may     func(identity string) bool
}

// Restrict has only tasks of identities enter for which may returns true, until it is called again. may must not
// block; nil is for all.
func (s *Slot) Restrict(may func(identity string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.may = may; !s.busy {
		s.next()
	}
}

// Enter waits for the turn of a task. After it, Leave must be called. The error is that of ctx, and then the task
// has no turn.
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
	case <-t.Value: // too late: the next one has it
		s.next()
	default:
		s.waiting.Remove(t)
	}
	return ctx.Err()
}

// Leave ends the turn of a task.
func (s *Slot) Leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next()
}

func (s *Slot) next() {
	t := s.waiting.Next(s.may)
	if s.busy = t != nil; s.busy {
		close(t.Value)
	}
}
