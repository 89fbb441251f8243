package resp

import "time"

// pollInterval is how often a blocking command polls its keys when there is no change stream.
const pollInterval = 100 * time.Millisecond

// A waiter's channel is closed when one of its keys changes.
type waiter struct {
	changed chan struct{}
	woken   bool
}

// wait returns a channel that is closed when one of the names changes, or spuriously. The caller
// must call forget.
func (h *hub) wait(names []string) (changed <-chan struct{}, forget func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := &waiter{changed: make(chan struct{})}
	for _, name := range names {
		if h.awaited[name] == nil {
			h.awaited[name] = make(map[*waiter]struct{})
		}
		h.awaited[name][w] = struct{}{}
	}
	h.update()
	if h.stop == nil { // there is no change stream
		time.AfterFunc(pollInterval, func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.wake(w)
		})
	}
	return w.changed, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.wake(w)
		for _, name := range names {
			delete(h.awaited[name], w)
			if len(h.awaited[name]) == 0 {
				delete(h.awaited, name)
			}
			h.yield()
		}
		h.update()
	}
}

// wake wakes a waiter in constant time. The waiter stays in awaited until its own goroutine calls
// forget: it can have a thousand keys, and removing them would delay other clients' messages.
func (h *hub) wake(w *waiter) {
	if w.woken {
		return
	}
	w.woken = true
	close(w.changed)
}
