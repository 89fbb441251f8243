package remote

import (
	"sync"

	"github.com/lockd-io/lockd/fsm"
)

// A reader receives the events for one Attach. Adding an event never blocks. A goroutine runs only
// while the channel is full.
type reader struct {
	events chan fsm.Outcome
	work   *sync.WaitGroup

	mu      sync.Mutex // guards the fields below; locked after Backend.mu
	queue   []fsm.Outcome
	running bool          // run is draining queue and will close events
	last    bool          // no more events: close the channel once queue is drained
	stop    chan struct{} // closed to close the channel immediately
	stopped bool
}

func newReader(work *sync.WaitGroup) *reader {
	return &reader{events: make(chan fsm.Outcome, readerBuffer), work: work, stop: make(chan struct{})}
}

// add queues an event. The channel is closed after OutcomeEnded.
func (r *reader) add(o *fsm.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last {
		return
	}
	r.last = o.Kind == fsm.OutcomeEnded
	if !r.running {
		select {
		case r.events <- *o:
			if r.last {
				close(r.events)
			}
			return
		default:
		}
	}
	if len(r.queue) >= readerQueueMax && !r.last {
		return // redelivered with the next renewal
	}
	r.queue = append(r.queue, *o)
	if !r.running {
		r.running = true
		r.work.Go(r.run)
	}
}

// run drains the queue into the channel.
func (r *reader) run() {
	for {
		r.mu.Lock()
		if len(r.queue) == 0 || r.stopped {
			r.running = false
			if r.last {
				close(r.events)
			}
			r.mu.Unlock()
			return
		}
		o := r.queue[0]
		if r.queue = r.queue[1:]; len(r.queue) == 0 {
			r.queue = nil
		}
		r.mu.Unlock()
		select {
		case r.events <- o:
		case <-r.stop:
		}
	}
}

// close closes the channel and drops the queued events.
func (r *reader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopped {
		r.stopped = true
		close(r.stop)
	}
	if !r.last {
		r.last = true
		if !r.running {
			close(r.events)
		}
	}
}
