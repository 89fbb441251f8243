package lockapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
)

// errMaxRun is the cause of a run's context after job.Spec.MaxRun.
var errMaxRun = fmt.Errorf("the run has outlasted its MaxRun: %w", context.DeadlineExceeded)

// A Job is work that succeeds once for each time in its schedule, or slot, however many processes
// try to run it. The service records its runs: see package job. Like a Mutex, it is a stateless
// handle that is safe for concurrent use.
//
// Call Run in every process. If the program already has a scheduler, call Tick from that instead,
// and CatchUp at startup.
type Job struct {
	name  string
	spec  job.Spec
	locks request
}

// Job returns the job with the given name, whose runs hold the mutex of that name. The name alone
// says what the work is: give each tenant its own, or only the first one's work is done. Without
// capability.Set.Jobs, the job's methods return ErrUnsupported.
//
// A job with a schedule is registered in the background, once for each client and cluster, so that
// it is late even if it never ticks. Call Job when the program starts. A rejected schedule is
// logged, and makes the job misconfigured.
func (c *Client) Job(name string, s job.Spec) *Job {
	j := &Job{name, jobclient.WithTZ(s), c.request(Exclusive(name))}
	if report, err := j.report(StartOptions{}); err == nil && s.Process == nil {
		c.engine.Declare(report)
	}
	return j
}

// WithLocks returns a copy of j whose runs hold these locks instead of the job's mutex: see
// Client.All. Their function gets the first lock's token. The runs of a scheduled job do not
// overlap, even if their locks would allow it.
func (j *Job) WithLocks(specs ...LockSpec) *Job {
	return &Job{j.name, j.spec, j.locks.withSpecs(specs)}
}

// WithNote returns a copy of j whose runs say for whom they work, and why: see Mutex.WithNote.
func (j *Job) WithNote(who, why string) *Job { return &Job{j.name, j.spec, j.locks.withNote(who, why)} }

// Tick runs f if the current slot is due, and reports whether it has called f. The current slot is
// the latest scheduled time by this host's clock, allowing for a timer that is up to 2 s early.
// Without a schedule, every tick is due.
//
// If the slot has succeeded, is running elsewhere or needs no run, Tick returns false and nil.
// Otherwise it waits for the job's locks, calls f as Mutex.Do does, and returns true and Do's
// result. SlotOf returns the slot from f's context.
//
// f's result is recorded. nil means that the slot is done, even if the lock was lost or the context
// canceled: a function that gives up must return an error. The slot then stays due, and the run
// has failed or, after a cancellation, was stopped. A run that dies before its success is recorded
// can be repeated, so make f idempotent, or set job.Spec.Attempts to 1.
//
// If f was not called, the error is a *TickError, or one of those of Mutex.Acquire.
func (j *Job) Tick(ctx context.Context, f func(ctx context.Context, token Token) error) (ran bool, err error) {
	t := j.tick(ctx, StartOptions{}, f)
	return t.Ran, t.Err
}

// CatchUp is Tick for the program's start, to make up for a run that a deployment has stopped. If
// the slot is running elsewhere under an exclusive lock, it waits, and takes over unless that run
// succeeds. It runs no slot from before the job had its schedule, because a release without lockd
// might have run that, and logs that at level Info. If the fleet restarts as a new cluster
// meanwhile, the error is ErrNotRun. Without a schedule, it is ErrInvalid.
func (j *Job) CatchUp(ctx context.Context, f func(ctx context.Context, token Token) error) (ran bool, err error) {
	t := j.tick(ctx, StartOptions{CatchUp: true}, f)
	return t.Ran, t.Err
}

// Force is Tick, but runs the current slot even if it has succeeded, or its window has ended.
// Without a schedule, the error is ErrInvalid.
func (j *Job) Force(ctx context.Context, f func(ctx context.Context, token Token) error) (ran bool, err error) {
	t := j.tick(ctx, StartOptions{Force: true}, f)
	return t.Ran, t.Err
}

func (j *Job) tick(ctx context.Context, o StartOptions, f func(context.Context, Token) error) (t jobclient.Outcome) {
	g, err := j.Start(ctx, o)
	if err != nil {
		if refusal, is := errors.AsType[*backend.TickError](err); is {
			t.TickResult = refusal.Result()
		}
		if o.CatchUp && t.Verdict == api.TickPredates { // as at every new job's first start
			j.locks.engine.AlertLog().Info("lockd: skipping a slot that began before the service knew the job",
				"job", j.name)
		}
		if !errors.Is(err, backend.ErrNotDue) {
			t.Err = err
		}
		return t
	}
	if j.spec.MaxRun > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, j.spec.MaxRun, errMaxRun)
		defer cancel()
	}
	t.Slot = g.state.Slot()
	t.Err = g.Do(ctx, func(ctx context.Context, token Token) error {
		t.Ran = true
		err := f(ctx, token)
		t.Succeeded = err == nil
		return err
	})
	return t
}

type slotKey struct{}

// SlotOf returns the scheduled time, in UTC, for which a job's function was given ctx, or the zero
// time if there is none. A retry has the same slot, so it can serve as an idempotency key.
func SlotOf(ctx context.Context) time.Time {
	slot, _ := ctx.Value(slotKey{}).(time.Time)
	return slot
}
