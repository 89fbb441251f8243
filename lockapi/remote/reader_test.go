package remote

import (
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm"
)

// Events that overflow a slow reader are dropped, since a renewal redelivers them. OutcomeEnded is
// never redelivered, so it must not be dropped.
func TestFullReaderGetsTheEnd(t *testing.T) {
	var work sync.WaitGroup
	f := newReader(&work)
	for n := range readerBuffer + readerQueueMax + 10 {
		f.add(&fsm.Outcome{Kind: fsm.OutcomeLoss, Event: fsm.EventID(n + 1)})
	}
	f.add(&fsm.Outcome{Kind: fsm.OutcomeEnded})
	var last fsm.Outcome
	received := 0
	for last = range f.events {
		received++
	}
	if last.Kind != fsm.OutcomeEnded || received < readerQueueMax {
		t.Errorf("%d events, the last one is %+v", received, last)
	}
	work.Wait()
}
