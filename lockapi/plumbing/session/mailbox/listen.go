package mailbox

import (
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Listener receives a mailbox's events, one at a time and in order. Its methods may block.
type Listener interface {
	// Event receives an event. behind is set if so many more are queued that some might be dropped.
	Event(o *api.Outcome, behind bool)
	// End is called last, when a mailbox with a channel would close it.
	End()
}

// ForListener returns an empty mailbox without a channel, whose buffer would take 6 KB. It queues
// events until Listen is called. work counts its goroutine, which runs only while there are events.
func ForListener(work *sync.WaitGroup) *Mailbox {
	return &Mailbox{work: work, running: true} // Listen does the first run
}

// Listen passes the queued events to l before it returns, and later ones in the background. Call it
// only once.
func (m *Mailbox) Listen(l Listener) {
	m.listener = l
	m.run()
}
