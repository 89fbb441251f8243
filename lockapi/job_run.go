package lockapi

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// wallClockInterval is how often a sleeping Run reads the wall clock. A timer notices neither a
// step of that clock nor a suspended host.
const wallClockInterval = 5 * time.Second

// Run calls f for each slot that no other process runs, as Tick does, and sleeps in between. Call
// it in every process. It needs no scheduler:
//
//   - It starts with CatchUp. So a new job, or a new schedule, first runs at its next slot. A
//     job is also new after all replicas of a fleet have left.
//   - If another process's run of the slot fails or is stopped, it takes over within 5 s. If that
//     process dies, its TTL must expire first.
//   - If f fails, it retries after a second, and doubles that delay up to five minutes, or a
//     quarter of the window. Each process backs off separately.
//
// A slot starts only within its window, and at most job.Spec.Attempts times. Earlier slots are
// never made up for. If Run starts, or a long run ends, up to 2 s before a slot, that slot starts
// early: take the date from SlotOf, and not from the clock.
//
// Run logs f's errors and the service's (see Options.Logger), and continues. A panic is recorded,
// and propagates. Run returns only after f has, and never returns nil. The error is ctx's,
// ErrClosed if the client is closed, ErrLost inside a lost lock, or ErrInvalid or ErrUnsupported if
// the job can never run, as without a schedule. It logs the last three as well, so a go statement
// loses nothing.
func (j *Job) Run(ctx context.Context, f func(ctx context.Context, token Token) error) error {
	engine := j.locks.engine
	log := engine.AlertLog().With("job", j.name)
	pacer := jobclient.NewPacer(time.Now())
	for {
		t := j.tick(ctx, StartOptions{CatchUp: pacer.CatchesUp()}, f)
		if err := j.stopError(ctx); err != nil {
			return err
		}
		switch {
		case !t.Ran && errors.Is(t.Err, ErrClosed): // its backend
			return t.Err
		case t.IsPermanent(), !t.Ran && errors.Is(t.Err, session.ErrEnclosingLost):
			log.Error("lockd: a job cannot run", "error", t.Err)
			return t.Err
		case t.Err == nil:
		case t.Succeeded:
			log.Warn("lockd: a job has succeeded, but might run again", "error", t.Err)
		case t.Ran:
			log.Error("lockd: a job has failed", "error", t.Err)
		default:
			log.Warn("lockd: a job did not start", "error", t.Err)
		}
		if err := j.sleepUntil(ctx, pacer.Next(time.Now(), &t)); err != nil {
			return err
		}
	}
}

func (j *Job) sleepUntil(ctx context.Context, t time.Time) error {
	for j.stopError(ctx) == nil && time.Until(t) > 0 {
		wait.For(ctx, j.locks.engine.Draining().Done(), min(time.Until(t), wallClockInterval))
	}
	return j.stopError(ctx)
}

// stopError returns why Run must return, or nil.
func (j *Job) stopError(ctx context.Context) error {
	if ctx.Err() == nil && j.locks.engine.Draining().Err() != nil {
		return wrapError("run job", j.name, ErrClosed)
	}
	return ctx.Err()
}
