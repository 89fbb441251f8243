package script

import (
	"context"
	"slices"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// A Batch lets one goroutine send many scripts to a shared worker in one write. They still run one
// at a time, each in a fresh interpreter and on its own limits. The zero value is ready to use:
// call Runner.Start for each script, then Send, Await for each, and Close.
type Batch struct {
	workers []*worker // those with unsent scripts
	timer   *time.Timer
	late    bool // the timer has fired
}

// Start adds a call's first run to a batch, and reports whether it could do so without waiting. The
// arguments are as for Run, which must follow with the same ones, from any goroutine.
func (r *Runner) Start(
	ctx context.Context, b *Batch, c *Call, tx *data.Tx, peek func(name string) (data.Key, error),
) bool {
	c.Client.account.Store(r.accountOf(c.Identity))
	w := r.readyWorker(sharedSlotOf(c))
	if w == nil || !c.Client.MayQueue() {
		return false
	}
	x := newExchange(ctx, c, tx, peek)
	if x.gather() != nil {
		return false
	}
	x.restart(false, false)
	x.worker = w
	x.job = w.add(c.Identity, c.Script, &x.script)
	c.started = x
	if !slices.Contains(b.workers, w) {
		b.workers = append(b.workers, w)
	}
	return true
}

// Send sends the scripts without blocking. Await waits for at most timeout from now.
func (b *Batch) Send(timeout time.Duration) {
	if len(b.workers) > 0 {
		b.timer = time.NewTimer(timeout)
	}
	b.flush()
}

func (b *Batch) flush() {
	for _, w := range b.workers {
		w.flush()
	}
	b.workers = nil
}

// Await waits for a started script, and reports whether Run can return its result without waiting.
func (b *Batch) Await(c *Call) bool {
	j := c.started.job
	var m frame.Message
	switch {
	case len(j.messages) > 0:
		m = <-j.messages
	case !b.late:
		select {
		case m = <-j.messages:
		case <-b.timer.C:
			b.late = true
		}
	}
	j.result, _ = m.(*frame.Result) // a shared worker delivers nothing else
	return j.result != nil && j.result.Outcome == frame.Ran
}

// Close sends any scripts that Send has not, and releases the batch.
func (b *Batch) Close() {
	b.flush()
	if b.timer != nil {
		b.timer.Stop()
	}
}
