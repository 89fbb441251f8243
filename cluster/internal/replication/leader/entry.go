package leader

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// entryTail is reserved in an entry for what follows its commands.
	entryTail = 16
	// entryHeader is at least as much as the header has.
	entryHeader = 48
	// sweepEvery is the shortest time between entries that a leader proposes only because
	// something has expired. Without it, a thousand waits that end in different milliseconds
	// would cause a thousand entries a second; with it, fifty.
	sweepEvery = 20 * time.Millisecond
)

// gather fetches the next commands from the inbox. If there is nothing to propose now, idle is true, and
// wait is how long that may last; a negative one is until something happens.
func (p *Proposer) gather() (wait time.Duration, idle bool) {
	enough := p.enough()
	if p.queues.waiting > 0 {
		enough = 0
	}
	taken, again := p.Inbox.take(&p.arrived, enough)
	if taken || p.queues.waiting > 0 {
		return 0, false
	}
	if len(p.inFlight) > 0 {
		return -1, true // only an entry that is applied tells what is due
	}
	wait = time.Hour
	now := p.Now()
	if again > 0 {
		wait = again - now
	}
	if p.last.HasDue {
		if p.last.Due <= p.last.Now {
			return 0, false // more had expired than one entry may process
		}
		due := time.Duration(p.last.Due.Sub(p.machineTime()))
		due = max(due, p.lastSweep+sweepEvery-now)
		if due <= 0 {
			p.lastSweep = now
			return 0, false // propose an entry without commands, only to advance machine time
		}
		wait = min(wait, due)
	}
	return max(wait, 0), true
}

// compose adds commands to an entry: all that have arrived, unless these are probably too many, or others wait already.
func (p *Proposer) compose(e *proposal) {
	size := entryHeader + entryTail + len(p.arrived.raw)
	e.raw = fsm.AppendEntryHeader(make([]byte, 0, min(size, fsm.EntrySizeMax)))
	if p.queues.waiting == 0 && size <= fsm.EntrySizeMax && len(p.arrived.items) <= entrySteps/fsm.CommandSteps {
		e.add(&p.arrived)
	} else {
		p.queues.add(&p.arrived)
		p.queues.fill(e)
	}
	p.arrived.reset()
}
