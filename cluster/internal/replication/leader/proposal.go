package leader

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// inFlightMax limits the entries that are proposed but not yet applied: one is being fsynced
	// while the next is gathered, encoded and sent.
	inFlightMax = 2
	// retryAfter is the delay before retrying an entry that Raft refused while this node still
	// leads.
	retryAfter = 20 * time.Millisecond
	// refusedMax is how many heartbeat timeouts Raft may keep refusing entries while this node
	// leads and nothing is being written. Beyond that it will refuse them forever (raft#696), so
	// the node stops. A failed leadership transfer takes two.
	refusedMax = 10
	// floorInterval is the age at which the token floor is renewed, by the next entry that is
	// proposed anyway.
	floorInterval = time.Second
)

// A proposal is an entry that has been submitted to Raft.
type proposal struct {
	batch                   // its commands, after space for the header
	queues    []*queue      // each command's queue; empty if all came straight from the inbox
	at        time.Duration // time of the first attempt
	completed chan struct{} // capacity 1; signals that done or err is set
	done      machine.Applied
	err       error
}

// command returns the i'th encoded command.
func (e *proposal) command(i int) []byte {
	start := len(fsm.AppendEntryHeader(nil))
	if i > 0 {
		start = e.items[i-1].end
	}
	return e.raw[start:e.items[i].end]
}

// batchMin returns how many commands must be waiting to justify a second entry in flight. Clients
// that lock and unlock in a loop fall into two groups: those with commands in flight and those that
// just got a response. An entry for the first client to return would cost an fsync and make the
// rest wait for the next one, so an entry needs half of both groups combined.
func (p *Proposer) batchMin() int {
	if len(p.inFlight) == 0 {
		return 0
	}
	return (p.sizes[0] + p.sizes[1] + 1) / 2
}

// propose submits the next entry to Raft.
func (p *Proposer) propose() {
	e := &proposal{completed: make(chan struct{}, 1)}
	if n := len(p.spare); n > 0 {
		e, p.spare = p.spare[n-1], p.spare[:n-1]
	}
	p.compose(e)
	for _, it := range e.items {
		p.noteOrigin(it.session, it.origin)
	}
	if len(e.items) > 0 {
		p.sizes = [2]int{p.sizes[1], len(e.items)}
	}
	e.at = p.Now()
	//fault:floor-not-renewed false
	if e.at-p.floorAt > floorInterval || p.floor == 0 && len(e.items) > 0 {
		p.floor, p.floorAt = p.Floor(), e.at
	}
	p.progress.begin()
	wait := p.Propose(p.seal(e))
	p.inFlight = append(p.inFlight, e)
	go func() {
		e.done, e.err = wait()
		e.completed <- struct{}{}
	}()
}

// seal timestamps an entry, which must not grow afterwards (T2).
func (p *Proposer) seal(e *proposal) []byte {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return fsm.SealEntry(e.raw, p.clock.Term(), p.clock.Stamp(p.Now()), p.floor, p.last.Chain, len(e.items))
}

// await waits until the oldest entry completes or there may be another to propose. wait is the
// value returned by gather.
func (p *Proposer) await(timer *time.Timer, wait time.Duration) error {
	var completed, wake chan struct{}
	if len(p.inFlight) > 0 {
		completed = p.inFlight[0].completed
	}
	if len(p.inFlight) < inFlightMax {
		wake = p.Inbox.wake
	}
	if wait >= 0 {
		timer.Reset(wait)
	}
	select {
	case <-completed:
		return p.finish()
	case <-wake:
	case <-timer.C:
	case <-p.ctx.Done():
	}
	return nil
}

// finish returns the outcomes of the oldest entry, which has completed, to the nodes that sent its
// commands. If Raft refused the entry, finish retries it. It may then follow the next entry, as if
// its commands had been sent later.
func (p *Proposer) finish() error {
	e := p.inFlight[0]
	if errors.Is(e.err, ErrRefused) {
		e.done, e.err = p.retryRefused(e.err, func() []byte { return p.seal(e) })
	}
	p.inFlight = append(p.inFlight[:0], p.inFlight[1:]...)
	p.entryDone(&e.done)
	if e.err != nil {
		return e.err
	}
	p.progress.end()
	if e.done.Applied > p.last.Applied {
		p.last = e.done
	}
	awaited := e.done.Awaited
	for _, it := range e.items {
		awaited = awaited || it.read && it.origin != nil // a read completes only when its node applies the entry
	}
	if awaited {
		p.OnAwaited(e.done.Applied, e.done.Term)
	}
	p.returnOutcomes(e.done.Applied, e.done.Outcomes, e.items)
	p.queues.settle(e)
	e.done.Recycle()
	clear(e.items) // so that origins can be freed
	clear(e.queues)
	*e = proposal{batch: batch{items: e.items[:0]}, queues: e.queues[:0], completed: e.completed}
	p.spare = append(p.spare, e)
	return nil
}

// finishAll waits for all entries in flight, and returns the first error.
func (p *Proposer) finishAll() error {
	for len(p.inFlight) > 0 {
		<-p.inFlight[0].completed
		if err := p.finish(); err != nil {
			return err
		}
	}
	return nil
}

// awaitAll waits for the entries that are still in flight after an error.
func (p *Proposer) awaitAll() {
	for _, e := range p.inFlight {
		<-e.completed
	}
}

// retryRefused proposes an entry again while Raft refuses it and this node still leads, as happens
// during a failed leadership transfer. refused is the first attempt's error. seal is called for
// each attempt, to keep the timestamp fresh.
func (p *Proposer) retryRefused(refused error, seal func() []byte) (done machine.Applied, err error) {
	since := p.Now() // the refusal may be old, since the previous entry was awaited first
	for err = refused; errors.Is(err, ErrRefused); done, err = p.Propose(seal())() {
		if p.Writing() {
			since = p.Now() // Raft is blocked on the disk; storage detects a hang
		}
		if lasts := p.Now() - since; lasts > refusedMax*p.HeartbeatTimeout {
			//fault:raft-refuses-forever skip
			p.Fail(fmt.Errorf("%w: refused for %v: %w", failure.ErrStuck, lasts, err))
			return machine.Applied{}, err
		}
		if !wait.For(p.ctx, nil, retryAfter) {
			return machine.Applied{}, errDeposed
		}
	}
	return done, err
}
