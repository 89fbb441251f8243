// Package delivery delivers events to the channels that Attach returns, for backends that run the
// state machine in this process.
package delivery

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsKept bounds the events buffered for a slow reader. Further events are dropped and
// redelivered by a renewal.
const eventsKept = 1 << 16

// A Table tracks the readers of each session. The zero value is ready to use.
type Table struct {
	running sync.WaitGroup // readers

	mu      sync.Mutex // guards the fields below and reader.events; never held while waiting for a reader
	readers map[api.SessionID][]*reader
	closed  bool
}

// A reader receives the events of one Attach.
type reader struct {
	ctx    context.Context // canceled when the reader ends
	end    func()
	events []api.Outcome // not yet received
	more   chan struct{} // capacity 1: there may be events
}

// Attach attaches to a session by calling do, and returns the event channel. The reader is
// registered first, because the command redelivers unacknowledged events. The channel is closed
// after the last event, when ctx is done, or by End.
func (t *Table) Attach(
	ctx context.Context, a backend.Attachment, do func(context.Context, api.Command) (api.Result, error),
) (<-chan api.Outcome, error) {
	r, events := t.add(ctx, a.Session)
	response, err := do(ctx, api.Command{
		Op: api.OpAttach, Nonce: backend.NewNonce(), Session: a.Session, Seq: a.Renewal,
		Seen: a.Seen, Secret: a.Secret,
		Identity: a.Identity,
	})
	if err == nil {
		err = backend.ErrorOf(response)
	}
	if err != nil {
		r.end()
		return nil, err
	}
	return events, nil
}

func (t *Table) add(ctx context.Context, id api.SessionID) (*reader, <-chan api.Outcome) {
	r, events := &reader{more: make(chan struct{}, 1)}, make(chan api.Outcome)
	r.ctx, r.end = context.WithCancel(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed { // the backend is closed too, and will reject the command
		r.end()
		return r, events
	}
	if t.readers == nil {
		t.readers = make(map[api.SessionID][]*reader)
	}
	t.readers[id] = append(t.readers[id], r)
	t.running.Go(func() {
		defer close(events)
		t.send(r, events)
		t.remove(id, r)
	})
	return r, events
}

// send sends events until the last one, or until r ends.
func (t *Table) send(r *reader, to chan<- api.Outcome) {
	defer r.end()
	for {
		select {
		case <-r.more:
		case <-r.ctx.Done():
			return
		}
		t.mu.Lock()
		events := r.events
		r.events = nil
		t.mu.Unlock()
		for i := range events {
			select {
			case to <- events[i]:
			case <-r.ctx.Done():
				return
			}
			if events[i].Kind == api.OutcomeEnded {
				return
			}
		}
	}
}

func (t *Table) remove(id api.SessionID, r *reader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := slices.DeleteFunc(t.readers[id], func(other *reader) bool { return other == r })
	t.readers[id] = left
	if len(left) == 0 {
		delete(t.readers, id)
	}
}

// Sessions lists the sessions that have readers.
func (t *Table) Sessions() []api.SessionID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.readers))
}

// Deliver passes an event to all readers of its session. It does not block.
func (t *Table) Deliver(o *api.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers[o.Key.Session] {
		if o.Kind == api.OutcomeEnded || len(r.events) < eventsKept {
			r.events = append(r.events, *o)
		}
		wait.Wake(r.more)
	}
}

// EndSession ends a session's readers without a last event.
func (t *Table) EndSession(id api.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers[id] {
		r.end()
	}
}

// End ends all readers, for a backend that no longer accepts commands.
func (t *Table) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for _, readers := range t.readers {
		for _, r := range readers {
			r.end()
		}
	}
}

// Close calls End and waits for the readers.
func (t *Table) Close() {
	t.End()
	t.running.Wait()
}
