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
	// inFlightMax is how many entries raft may have that are not applied yet: one that is flushed, and one that
	// is gathered, encoded and sent meanwhile.
	inFlightMax = 2
	// retryAfter is how long a leader waits before it proposes an entry again that raft has
	// refused without ending the leadership.
	retryAfter = 20 * time.Millisecond
	// refusedMax is how many heartbeat timeouts raft may refuse entries without ending the
	// leadership, while nothing is written. After that it will refuse them forever (raft#696),
	// and the node stops. A failed transfer of the leadership takes two.
	refusedMax = 10
)

// A proposal is an entry that raft has.
type proposal struct {
	batch                // its commands, after space for the header
	queues []*queue      // from which each came, unless all came from the inbox
	at     time.Duration // when it was proposed for the first time
	over   chan struct{} // capacity 1: done or err is set
	done   machine.Applied
	err    error
}

// command returns the encoded command at a position.
func (e *proposal) command(i int) []byte {
	start := len(fsm.AppendEntryHeader(nil))
	if i > 0 {
		start = e.items[i-1].end
	}
	return e.raw[start:e.items[i].end]
}

// enough is how many commands must wait before they get an entry of their own while another is in
// flight. Clients that lock and unlock all the time come in two groups: those whose commands are in
// flight, and those who were just answered. An entry for the first who comes back would cost a
// flush, and all others would wait for the next one; so there must be half of both groups.
func (p *Proposer) enough() int {
	if len(p.inFlight) == 0 {
		return 0
	}
	return (p.sizes[0] + p.sizes[1] + 1) / 2
}

// propose gives the next entry to raft.
func (p *Proposer) propose() {
	e := &proposal{over: make(chan struct{}, 1)}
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
	p.progress.begin()
	wait := p.Propose(p.seal(e))
	p.inFlight = append(p.inFlight, e)
	go func() {
		e.done, e.err = wait()
		e.over <- struct{}{}
	}()
}

// seal stamps an entry. Nothing is added to it afterwards (T2).
func (p *Proposer) seal(e *proposal) []byte {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return fsm.SealEntry(e.raw, p.term, p.clock.stamp(p.Now()), p.last.Chain, len(e.items))
}

// await waits until the oldest entry is over, or there may be another one to propose; wait is as that of gather.
func (p *Proposer) await(timer *time.Timer, wait time.Duration) error {
	var over, wake chan struct{}
	if len(p.inFlight) > 0 {
		over = p.inFlight[0].over
	}
	if len(p.inFlight) < inFlightMax {
		wake = p.Inbox.wake
	}
	if wait >= 0 {
		timer.Reset(wait)
	}
	select {
	case <-over:
		return p.finish()
	case <-wake:
	case <-timer.C:
	case <-p.ctx.Done():
	}
	return nil
}

// finish returns the outcomes of the oldest entry, which is over, to the nodes that have sent the
// commands. If raft has refused it, it is proposed again. It may then come after the next one, as
// if its commands had been sent later.
func (p *Proposer) finish() error {
	e := p.inFlight[0]
	if errors.Is(e.err, ErrRefused) {
		e.done, e.err = p.insist(e.err, func() []byte { return p.seal(e) })
	}
	p.inFlight = append(p.inFlight[:0], p.inFlight[1:]...)
	p.entryDone()
	if e.err != nil {
		return e.err
	}
	p.progress.end()
	if e.done.Applied > p.last.Applied {
		p.last = e.done
	}
	awaited := e.done.Awaited
	for _, it := range e.items {
		awaited = awaited || it.read && it.origin != nil // it is answered when its own node applies the entry
	}
	if awaited {
		p.OnAwaited(e.done.Applied, e.done.Term)
	}
	p.returnOutcomes(e.done.Applied, e.done.Outcomes, e.items)
	p.queues.settle(e)
	e.done.Recycle()
	clear(e.items) // so that origins can be freed
	clear(e.queues)
	*e = proposal{batch: batch{items: e.items[:0]}, queues: e.queues[:0], over: e.over}
	p.spare = append(p.spare, e)
	return nil
}

// finishAll waits for all entries in flight, and returns the first error.
func (p *Proposer) finishAll() error {
	for len(p.inFlight) > 0 {
		<-p.inFlight[0].over
		if err := p.finish(); err != nil {
			return err
		}
	}
	return nil
}

// awaitAll waits for what is left after an error.
func (p *Proposer) awaitAll() {
	for _, e := range p.inFlight {
		<-e.over
	}
}

// insist proposes an entry again as long as raft refuses it without ending the leadership, as it
// does during a failed transfer of the leadership. refused is the result of the first attempt. seal
// is called for each attempt, so that the stamp is always fresh.
func (p *Proposer) insist(refused error, seal func() []byte) (done machine.Applied, err error) {
	since := p.Now() // the refusal may be old: the entry before this one was awaited first
	for err = refused; errors.Is(err, ErrRefused); done, err = p.Propose(seal())() {
		if p.Writing() {
			since = p.Now() // raft's main loop waits for the disk; the storage fails if that hangs
		}
		if lasts := p.Now() - since; lasts > refusedMax*p.HeartbeatTimeout {
			p.Fail(fmt.Errorf("%w: refused for %v: %w", failure.ErrStuck, lasts, err))
			return machine.Applied{}, err
		}
		if !wait.For(p.ctx, nil, retryAfter) {
			return machine.Applied{}, errDeposed
		}
	}
	return done, err
}
