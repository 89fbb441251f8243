package resp

import (
	"iter"
	"sync/atomic"
	"time"
)

// pollInterval is how often a blocking command polls its keys when there is no change stream,
// or while it waits for another client that might have failed.
const pollInterval = 100 * time.Millisecond

// A waiter's channel is closed when one of its keys changes.
type waiter struct {
	changed  chan struct{}
	concerns func(name string) bool
	woken    atomic.Bool
}

func (w *waiter) wake() {
	if !w.woken.Swap(true) {
		close(w.changed)
	}
}

// A waiterTable holds the commands that block on keys, such as BLPOP.
type waiterTable struct {
	follower *follower // retained once per waiter

	mu      tableMutex                      // guards the contents of awaited
	awaited map[string]map[*waiter]struct{} // by lock name
}

func newWaiterTable(f *follower) *waiterTable {
	return &waiterTable{follower: f, awaited: make(map[string]map[*waiter]struct{})}
}

// wait returns a channel that is closed when one of the names changes, or spuriously. The caller
// must call forget exactly once. If concerns is not nil, it selects the changes that count.
func (s *waiterTable) wait(names []string, concerns func(string) bool) (changed <-chan struct{}, forget func()) {
	w := &waiter{changed: make(chan struct{}), concerns: concerns}
	for _, name := range names {
		s.add(name, w)
	}
	if !s.follower.retain() {
		time.AfterFunc(pollInterval, w.wake)
	}
	return w.changed, func() {
		for _, name := range names {
			s.remove(name, w)
		}
		s.follower.release()
	}
}

func (s *waiterTable) add(name string, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awaited[name] == nil {
		s.awaited[name] = make(map[*waiter]struct{})
	}
	s.awaited[name][w] = struct{}{}
}

func (s *waiterTable) remove(name string, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.awaited[name], w)
	if len(s.awaited[name]) == 0 {
		delete(s.awaited, name)
	}
}

// wake wakes a name's waiters. Each stays in the table until its own goroutine calls forget: it can
// have a thousand keys, and removing them here would delay other clients' messages.
func (s *waiterTable) wake(name string) {
	for w := range walk(&s.mu, lookUp(&s.mu, s.awaited, name)) {
		if !w.woken.Load() && (w.concerns == nil || w.concerns(name)) {
			w.wake()
		}
	}
}

func (s *waiterTable) names() iter.Seq[string] { return walk(&s.mu, s.awaited) }
