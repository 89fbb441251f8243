package mailbox

import (
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// Events that overflow a slow reader are dropped, since a renewal redelivers them. OutcomeEnded is
// never redelivered, so it must not be dropped.
func TestFullReaderGetsTheEnd(t *testing.T) {
	var work sync.WaitGroup
	f := New(&work)
	for n := range buffered + queueMax + 10 {
		f.Add(&api.Outcome{Kind: api.OutcomeLoss, Event: api.EventID(n + 1)})
	}
	f.Add(&api.Outcome{Kind: api.OutcomeEnded})
	var last api.Outcome
	received := 0
	for last = range f.events {
		received++
	}
	if last.Kind != api.OutcomeEnded || received < queueMax {
		t.Errorf("%d events, the last one is %+v", received, last)
	}
	work.Wait()
}

func TestReader(t *testing.T) {
	var work sync.WaitGroup
	defer work.Wait()
	event := func(i int) *api.Outcome { return &api.Outcome{Kind: api.OutcomeGranted, Event: api.EventID(i)} }

	f := New(&work)
	const n = buffered + 1000
	for i := range n {
		f.Add(event(i + 1))
	}
	f.Add(&api.Outcome{Kind: api.OutcomeEnded})
	f.Add(event(1)) // dropped: nothing follows the end
	next := api.EventID(1)
	for o := range f.events {
		if o.Kind == api.OutcomeEnded {
			break
		}
		if o.Event != next {
			t.Fatalf("event %d in place of %d", o.Event, next)
		}
		next++
	}
	if _, open := <-f.events; open || next != n+1 {
		t.Errorf("%d events, open: %v", next-1, open)
	}
	f.Close()

	// The queue of a reader that does not read is limited, and close ends it.
	f = New(&work)
	for i := range 2 * queueMax {
		f.Add(event(i + 1))
	}
	f.mu.Lock()
	queued := len(f.queue)
	f.mu.Unlock()
	if queued > queueMax {
		t.Errorf("%d queued", queued)
	}
	f.Close()
	f.Close()
	for range f.events {
	}

	f = New(&work)
	f.Add(&api.Outcome{Kind: api.OutcomeEnded})
	if o := <-f.events; o.Kind != api.OutcomeEnded {
		t.Errorf("got %v; want the session's end", o)
	}
	if _, open := <-f.events; open {
		t.Error("open after the end")
	}
	f = New(&work)
	f.Close()
	if _, open := <-f.events; open {
		t.Error("open after close")
	}
}
