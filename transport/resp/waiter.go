package resp

import "time"

// blindWait is how often a key is looked at that somebody waits for, while nobody tells what changes.
const blindWait = 100 * time.Millisecond

// A waiter waits until one of its keys has changed. Then the channel is closed.
type waiter struct {
	changed chan struct{}
	over    bool
}

// wait returns a channel that is closed when one of the names has changed, or perhaps before. Call forget.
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
	if h.stop == nil { // nobody tells what changes
		time.AfterFunc(blindWait, func() {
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
			if delete(h.awaited[name], w); len(h.awaited[name]) == 0 {
				delete(h.awaited, name)
			}
			h.pause()
		}
		h.update()
	}
}

// wake ends a wait in one step. The waiter stays in awaited until its own goroutine calls forget:
// it can have a thousand keys, and other clients' messages would wait for their removal.
func (h *hub) wake(w *waiter) {
	if w.over {
		return
	}
	w.over = true
	close(w.changed)
}
