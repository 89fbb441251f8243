package jobclient

import (
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// A failed run is retried after backoffMin, doubling up to backoffMax, or to one of
	// backoffParts of its window.
	backoffMin   = time.Second
	backoffMax   = 5 * time.Minute
	backoffParts = 4

	// A slot that another client has claimed is checked after pollMax, or after one of pollParts of
	// its window. Waiting in the lock's queue would not work for a shared lock, and would make
	// every replica repeat a failure immediately.
	pollMax   = 5 * time.Second
	pollParts = 10

	// windowMin keeps a tiny window from causing a burst of ticks.
	windowMin = time.Second
)

// An Outcome says how a tick ended.
type Outcome struct {
	api.TickResult      // has no Verdict if the tick was granted, and no Slot without a response
	Ran, Succeeded bool // its function was called, and returned nil
	Err            error
}

// IsPermanent reports whether every later tick would be rejected too. A clock can be corrected.
func (o *Outcome) IsPermanent() bool {
	if o.Verdict != 0 {
		return o.Verdict == api.TickBadExpression || o.Verdict == api.TickBadTZ
	}
	return !o.Ran && (errors.Is(o.Err, backend.ErrInvalid) || errors.Is(o.Err, backend.ErrUnsupported))
}

// A Pacer decides when a job without a scheduler ticks. It evaluates no schedule: each response
// names the next slot. The state machine decides what runs, so a needless tick is harmless.
type Pacer struct {
	started  time.Time
	slot     api.WallTime // of the last valid tick; 0 before the first
	failures int          // of this process, in that slot
}

// NewPacer returns the pacer of a job that starts now.
func NewPacer(now time.Time) *Pacer { return &Pacer{started: now} }

// CatchesUp reports whether the next tick is the one at startup.
func (p *Pacer) CatchesUp() bool { return p.slot == 0 }

// Next returns when to tick again after a tick with the given outcome.
func (p *Pacer) Next(now time.Time, o *Outcome) time.Time {
	if o.Slot.At == 0 || o.Verdict != 0 && o.Verdict.Status() == api.StatusBadTick {
		return now.Add(pollMax)
	}
	wasFirst := p.CatchesUp()
	if p.slot != o.Slot.At {
		p.slot, p.failures = o.Slot.At, 0
	}
	at, deadline, next := backend.TimeOf(o.Slot.At), backend.TimeOf(o.Slot.Deadline), backend.TimeOf(o.Slot.Next)
	window := max(deadline.Sub(at), windowMin)
	retry := next
	switch {
	// The job started at 02:59:57, and its cluster formed at 03:00:03. A scheduler would have
	// ticked for 03:00.
	case (o.Verdict == api.TickPredates || o.Verdict == api.TickForgotten) && wasFirst && at.After(p.started):
		return at
	//fault:run-never-takes-over false
	case o.Verdict == api.TickClaimed || o.Verdict == api.TickSkipped || o.Verdict == api.TickDue:
		retry = now.Add(min(pollMax, window/pollParts))
	case o.Verdict == 0 && !o.Succeeded:
		retry = now.Add(wait.Backoff(p.failures, backoffMin, min(backoffMax, window/backoffParts)))
		p.failures++
	}
	// A tick just before the next slot would count for that one, and start it early.
	lead := time.Duration(api.TickLead(api.Duration(next.Sub(at))))
	if !retry.Before(deadline) || next.Sub(retry) <= lead {
		return next
	}
	return retry
}
