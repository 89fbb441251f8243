package lockapi

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Report says how an acquire ended, or that a grant was lost: see Options.OnReport.
type Report struct {
	Outcome Outcome
	Names   []string // the locks that were requested, or that were lost
	Token   Token    // the grant's Token; 0 if there was no grant
	Err     error    // why the acquire failed or the grant was lost; nil for OutcomeAcquired

	// Wait is the time from an acquire's call until its outcome.
	Wait time.Duration
	// Queued is set if the acquire joined a queue. Otherwise Wait was spent reaching the service.
	Queued bool
	// Held is how long the client had a lost grant, until it learned of the loss.
	Held time.Duration
}

// An Outcome is the kind of a Report.
type Outcome string

// An acquire has one of the first three outcomes. OutcomeLost can follow OutcomeAcquired, once.
const (
	OutcomeAcquired    Outcome = "acquired"
	OutcomeNotAcquired Outcome = "not_acquired" // ErrNotAcquired, ErrNotRun, or a job is not due
	OutcomeFailed      Outcome = "failed"       // any other error
	OutcomeLost        Outcome = "lost"         // ErrLost, even if only Release revealed it
)

// WithReport returns a copy of a that also reports its acquires, and the loss of their grants, to
// f: see Options.OnReport. It is for a library that uses a client that it did not configure.
func (a *All) WithReport(f func(context.Context, Report)) *All {
	with := *a
	with.q.OnReport = a.q.OnReport.And(engineHook(f))
	return &with
}

// engineHook returns a hook that translates the engine's reports for f, or nil if f is nil.
func engineHook(f func(context.Context, Report)) session.Hook {
	if f == nil {
		return nil
	}
	return func(ctx context.Context, r session.HookEvent) { f(ctx, publicReport(r)) }
}

func publicReport(r session.HookEvent) Report {
	outcome, op := OutcomeFailed, "acquire "
	switch {
	case r.Lost:
		outcome, op = OutcomeLost, "hold "
	case r.Err == nil:
		outcome = OutcomeAcquired
	case errors.Is(r.Err, ErrNotAcquired), errors.Is(r.Err, ErrNotRun), errors.Is(r.Err, backend.ErrNotDue):
		outcome = OutcomeNotAcquired
	}
	public := Report{
		Outcome: outcome, Names: convertAll(r.Specs, func(s api.LockSpec) string { return s.Name }),
		Token: Token(r.Token), Wait: r.Wait, Queued: r.Queued, Held: r.Held,
	}
	if r.Err != nil {
		public.Err = wrapError(op+session.QuoteNames(r.Specs), "", r.Err)
	}
	return public
}
