// Package mailbox queues a session's events behind the channel that a backend's Attach returns, or
// for a Listener.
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
	events   chan api.Outcome // nil for a listener
	listener Listener
	work     *sync.WaitGroup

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

// run drains the queue into the channel or the listener.
func (m *Mailbox) run() {
	for {
		m.mu.Lock()
		if len(m.queue) == 0 || m.stopped {
			m.running = false
			last := m.last
			m.mu.Unlock()
			if last {
				m.end()
			}
			return
		}
		o := m.queue[0]
		m.queue = m.queue[1:]
		if len(m.queue) == 0 {
			m.queue = nil
		}
		behind := len(m.queue) >= buffered
		m.mu.Unlock()
		if m.events == nil {
			m.listener.Event(&o, behind)
			continue
		}
		select {
		case m.events <- o:
		case <-m.stop:
		}
	}
}

// end tells the reader that no event follows.
func (m *Mailbox) end() {
	if m.events == nil {
		m.listener.End()
		return
	}
	close(m.events)
}

// Close closes the channel and drops the queued events.
func (m *Mailbox) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.stopped && m.events != nil {
		close(m.stop)
	}
	switch {
	case m.last, m.running:
	case m.events == nil:
		m.work.Go(m.end)
	default:
		m.end()
	}
	m.stopped = true
	m.last = true
}
