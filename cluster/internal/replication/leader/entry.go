package leader

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// entryTail is the space reserved after an entry's commands.
	entryTail = 16
	// entryHeader is an upper bound on the header's size.
	entryHeader = 48
	// sweepEvery is the minimum interval between entries proposed only to process expiries. It
	// turns a thousand waits that expire in different milliseconds of a second into fifty entries.
	sweepEvery = 20 * time.Millisecond
)

// gather takes the next commands from the inbox. If there is nothing to propose, idle is true and
// wait is how long to sleep; a negative wait means until woken.
func (p *Proposer) gather() (wait time.Duration, idle bool) {
	least := p.batchMin()
	if p.queues.waiting > 0 {
		least = 0
	}
	taken, again := p.Inbox.take(&p.arrived, least)
	if taken || p.queues.waiting > 0 {
		return 0, false
	}
	if len(p.inFlight) > 0 {
		return -1, true // the next deadline is known only once they are applied
	}
	wait = time.Hour
	now := p.Now()
	if again > 0 {
		wait = again - now
	}
	if p.last.HasDue {
		if p.last.Due <= p.last.Now {
			return 0, false // more has expired than one entry can process
		}
		due := time.Duration(p.last.Due.Sub(p.machineTime()))
		due = max(due, p.lastSweep+sweepEvery-now)
		if due <= 0 {
			p.lastSweep = now
			return 0, false // propose an empty entry to advance machine time
		}
		wait = min(wait, due)
	}
	return max(wait, 0), true
}

// compose fills an entry with all new commands, or by fair queuing if they might not fit or others
// are already queued.
func (p *Proposer) compose(e *proposal) {
	size := entryHeader + entryTail + len(p.arrived.raw)
	e.raw = fsm.AppendEntryHeader(make([]byte, 0, min(size, api.EntrySizeMax)))
	if p.queues.waiting == 0 && size <= api.EntrySizeMax && len(p.arrived.items) <= entrySteps/fsm.CommandSteps {
		e.add(&p.arrived)
	} else {
		p.queues.add(&p.arrived)
		p.queues.fill(e)
	}
	p.arrived.reset()
}
