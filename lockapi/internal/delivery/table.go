// Package delivery delivers events to the channels that Attach returns. It is for backends that run
// the lock machine in this process.
package delivery

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsKept is how many events are kept for a slow reader. Others are dropped; a renewal
// repeats them.
const eventsKept = 1 << 16

// A Table has the readers of each session. Its zero value has none.
type Table struct {
	running sync.WaitGroup // readers

	mu      sync.Mutex // guards the fields below, and the events of readers; never held while a reader is waited for
	readers map[fsm.SessionID][]*reader
	closed  bool
}

// A reader gets the events of one Attach.
type reader struct {
	incarnation fsm.Incarnation
	ctx         context.Context // ends when it gets no more
	end         func()
	events      []fsm.Outcome // that it has not got yet
	more        chan struct{} // capacity 1: there may be events
}

// Attach attaches to a session with a command, which do does, and returns the events. The machine
// repeats those that the client has not acknowledged, so the reader is there before. The channel is
// closed after the last event, when ctx ends, and by End.
func (t *Table) Attach(ctx context.Context, a backend.Attachment, do func(context.Context, fsm.Command) (fsm.Result, error)) (<-chan fsm.Outcome, error) {
	r, events := t.add(ctx, &a)
	answer, err := do(ctx, fsm.Command{
		Op: fsm.OpAttach, Nonce: backend.NewNonce(), Session: a.Session, Incarnation: a.Incarnation, Seq: a.Renewal, Seen: a.Seen, Secret: a.Secret,
		Identity: a.Identity,
	})
	if err == nil {
		err = backend.ErrorOf(answer)
	}
	if err != nil {
		r.end()
		return nil, err
	}
	t.EndBefore(a.Session, a.Incarnation)
	return events, nil
}

func (t *Table) add(ctx context.Context, a *backend.Attachment) (*reader, <-chan fsm.Outcome) {
	r, events := &reader{incarnation: a.Incarnation, more: make(chan struct{}, 1)}, make(chan fsm.Outcome)
	r.ctx, r.end = context.WithCancel(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed { // and so is the backend: the command will be refused
		r.end()
		return r, events
	}
	if t.readers == nil {
		t.readers = make(map[fsm.SessionID][]*reader)
	}
	t.readers[a.Session] = append(t.readers[a.Session], r)
	t.running.Go(func() {
		defer close(events)
		t.send(r, events)
		t.remove(a.Session, r)
	})
	return r, events
}

// send sends the events until the last, or until r ends.
func (t *Table) send(r *reader, to chan<- fsm.Outcome) {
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
			if events[i].Kind == fsm.OutcomeEnded {
				return
			}
		}
	}
}

func (t *Table) remove(id fsm.SessionID, r *reader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := slices.DeleteFunc(t.readers[id], func(other *reader) bool { return other == r })
	if t.readers[id] = left; len(left) == 0 {
		delete(t.readers, id)
	}
}

// Sessions lists those that have readers.
func (t *Table) Sessions() []fsm.SessionID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.readers))
}

// Deliver passes an event to all readers of its session. It does not block.
func (t *Table) Deliver(o *fsm.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers[o.Key.Session] {
		if o.Kind == fsm.OutcomeEnded || len(r.events) < eventsKept {
			r.events = append(r.events, *o)
		}
		select {
		case r.more <- struct{}{}:
		default:
		}
	}
}

// EndBefore ends the readers of incarnations before i. They get StatusFenced when they attach again.
func (t *Table) EndBefore(id fsm.SessionID, i fsm.Incarnation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers[id] {
		if r.incarnation < i {
			r.end()
		}
	}
}

// Await waits until the present readers of a session have its last event, or have ended.
func (t *Table) Await(id fsm.SessionID) {
	t.mu.Lock()
	present := slices.Clone(t.readers[id])
	t.mu.Unlock()
	for _, r := range present {
		<-r.ctx.Done()
	}
}

// End ends all readers, for a backend that accepts no commands any more.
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

// Close is End, and waits for the readers.
func (t *Table) Close() {
	t.End()
	t.running.Wait()
}
