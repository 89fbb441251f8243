package jobqueue

import (
	"slices"
	"sync"

	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	// deliveryTime is how long a process must be served before its background work is due.
	deliveryTime = ttl
	// gapMax is the longest time between two responses during which a process counts as served.
	gapMax = ttl / 2
)

// debts are the attempts whose tickets a process might still have to end in the background, as
// after a success. Every process is killed eventually. If that excused all its tickets, a library
// that forgets them would pass. So a kill is recorded only for those that were not yet due.
type debts struct {
	record *history.Recorder

	mu         sync.Mutex // guards the fields below
	open       []debt
	servedFrom int64 // the process has had responses since then, without a gap
	servedTo   int64
	isKilled   bool
}

// A debt is an attempt, and the time from which its library could work on it.
type debt struct {
	attempt uint64
	since   int64
}

func (d *debts) add(attempt uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = append(d.open, debt{attempt, d.record.Now()})
	if d.isKilled {
		d.recordKills()
	}
}

// noteServed notes a call to which the service has responded.
func (d *debts) noteServed(o *history.Op) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o.Return-d.servedTo > int64(gapMax) {
		d.servedFrom = o.Return
	}
	d.servedTo = max(d.servedTo, o.Return)
	isDue := func(b debt) bool { return o.Call-max(b.since, d.servedFrom) > int64(deliveryTime) }
	d.open = slices.DeleteFunc(d.open, isDue)
}

// areDueUpTo reports whether no kill can excuse the debts from before a time.
func (d *debts) areDueUpTo(at int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !slices.ContainsFunc(d.open, func(b debt) bool { return b.since < at })
}

// noteKill records the kill for the open debts, and for those of calls that it has interrupted.
func (d *debts) noteKill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isKilled = true
	d.recordKills()
}

func (d *debts) recordKills() {
	for _, b := range d.open {
		kill := d.record.Call(history.Op{Kind: history.Kill, Client: int(b.attempt), Session: b.attempt})
		d.record.Return(kill, history.OK, "")
	}
	d.open = nil
}
