// Package mailbox queues a session's events behind the channel that a backend's Attach returns.
package mailbox

import (
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// buffered is the capacity of the channel, and queueMax is how many more events are queued
	// behind it. Further events are dropped and redelivered with the next renewal. One log entry
	// can grant hundreds of a session's acquires, or recall as many of its grants.
	buffered = 32
	queueMax = 4096
)

// A Mailbox receives the events for one Attach. Adding an event never blocks. A goroutine runs only
// while the channel is full.
type Mailbox struct {
	events chan api.Outcome
	work   *sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	queue   []api.Outcome
	running bool          // run is draining queue and will close events
	last    bool          // no more events: close the channel once queue is drained
	stop    chan struct{} // closed to close the channel immediately
	stopped bool
}

// New returns an empty mailbox. work counts its goroutine.
func New(work *sync.WaitGroup) *Mailbox {
	return &Mailbox{events: make(chan api.Outcome, buffered), work: work, stop: make(chan struct{})}
}

// Events returns the channel.
func (m *Mailbox) Events() <-chan api.Outcome { return m.events }

// Add queues an event, and reports false if it has no room for it. There is always room for
// OutcomeEnded, after which the channel is closed.
func (m *Mailbox) Add(o *api.Outcome) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last {
		return true
	}
	m.last = o.Kind == api.OutcomeEnded
	if !m.running {
		select {
		case m.events <- *o:
			if m.last {
				close(m.events)
			}
			return true
		default:
		}
	}
	if len(m.queue) >= queueMax && !m.last {
		return false
	}
	m.queue = append(m.queue, *o)
	if !m.running {
		m.running = true
		m.work.Go(m.run)
	}
	return true
}

// run drains the queue into the channel.
func (m *Mailbox) run() {
	for {
		m.mu.Lock()
		if len(m.queue) == 0 || m.stopped {
			m.running = false
			if m.last {
				close(m.events)
			}
			m.mu.Unlock()
			return
		}
		o := m.queue[0]
		m.queue = m.queue[1:]
		if len(m.queue) == 0 {
			m.queue = nil
		}
		m.mu.Unlock()
		select {
		case m.events <- o:
		case <-m.stop:
		}
	}
}

// Close closes the channel and drops the queued events.
func (m *Mailbox) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.stopped {
		m.stopped = true
		close(m.stop)
	}
	if !m.last {
		m.last = true
		if !m.running {
			close(m.events)
		}
	}
}
