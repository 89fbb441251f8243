package lockapi

import (
	"cmp"
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// ErrNotDue means that a scheduled job leaves nothing to do: its slot has succeeded, is in the
// hands of a connected client, or needs no run. The lock was not acquired. See job.Spec.Schedule.
var ErrNotDue = backend.ErrNotDue

// A TickError says why an acquire did not start a scheduled job, and names its slot. It matches
// ErrNotDue, ErrNotAcquired if the slot has not succeeded but cannot start, or ErrInvalid if the
// schedule, the job's name or a clock is wrong. Report all but the first.
type TickError struct {
	Verdict job.Verdict
	// Slot is the tick's slot, Deadline the end of its window, and Next the following slot. They
	// are zero if the schedule is invalid.
	Slot, Deadline, Next time.Time
	detail
}

// WithJob returns a copy of m whose grants are recorded as runs of a job: see package job. End them
// with Grant.Finish; they cannot be upgraded or downgraded. Without capability.Set.Jobs, acquires
// return ErrUnsupported.
//
// A job with a schedule is registered in the background, once for each client, so that it is late
// even if it never ticks. Call WithJob when the program starts. A rejected schedule goes to
// Options.Logger, and makes the job misconfigured. Spec.Manual and Spec.Force register nothing.
func (m *Mutex) WithJob(s job.Spec) *Mutex { return &Mutex{m.q.withJob(s)} }

// WithJob returns a copy of a whose grants are runs of a job: see Mutex.WithJob.
func (a *All) WithJob(s job.Spec) *All { return &All{a.q.withJob(s)} }

func (q request) withJob(s job.Spec) request {
	q.Job = jobclient.StartOf(jobclient.WithZone(s), q.firstName())
	q.engine.Declare(q.Job)
	return q
}

func (q *request) firstName() string {
	if len(q.Specs) > 0 {
		return q.Specs[0].Name
	}
	return q.Spec.Name
}

// Slot returns the scheduled time, in UTC, for which the grant runs its job, or the zero time
// without a schedule. A retry has the same slot, so it can serve as an idempotency key.
func (g *Grant) Slot() time.Time { return g.state.Slot() }

type slotKey struct{}

// SlotOf returns Grant.Slot for the context of a function that runs under Do, or the zero time if
// that is not part of a scheduled job's run.
func SlotOf(ctx context.Context) time.Time {
	slot, _ := ctx.Value(slotKey{}).(time.Time)
	return slot
}

// Finish is Release with the result of the job's run, in the same command. A run whose grant ends
// in any other way is recorded as job.Lost. A result that clients cannot report counts as
// job.Failed. If the grant is not for a job, Finish only releases it.
//
// The errors are those of Release. After ErrLost, Finish has still reported the result, in a new
// session if necessary, unless the error also matches ErrUnknown. The client then keeps trying,
// and Close waits for that. Until a success is reported, another tick can run its slot again.
func (g *Grant) Finish(ctx context.Context, end job.End) error {
	return wrapError("release", g.Name, g.state.Finish(ctx, jobclient.EndOf(end)))
}

// Jobs returns the jobs whose names start with prefix: those that need attention first, and
// otherwise sorted by name. It reads them page by page, so a long list is not an atomic snapshot.
// The errors are ErrUnsupported and those of Inspect.
func (c *Client) Jobs(ctx context.Context, prefix string) ([]job.Job, error) {
	all, err := jobview.List(ctx, c.engine.Inspect, backend.Query{Prefix: prefix})
	return all, wrapError("list jobs", prefix, err)
}

// Job returns one job, with the output of its failed runs, or nil if there is no such job. The
// errors are those of Jobs.
func (c *Client) Job(ctx context.Context, name string) (*job.Job, error) {
	if err := session.CheckName(name); err != nil { // an empty name would query all jobs
		return nil, wrapError("read job", name, err)
	}
	all, err := jobview.List(ctx, c.engine.Inspect, backend.Query{Name: name})
	if len(all) == 0 {
		return nil, wrapError("read job", name, err)
	}
	return &all[0], nil
}

// ScheduleJob sets the schedule of the job s.Name, from s.Schedule, s.Zone, s.Days and s.Within,
// and clears its alarms about ticks. The job is created if necessary, and is late if it misses its
// next slot, even if it never ticks. If ticks keep coming with another schedule, it adopts that.
//
// The error is a TickError for an invalid schedule, or one of those of ExpectJob.
func (c *Client) ScheduleJob(ctx context.Context, s job.Spec) error {
	tick := cmp.Or(jobclient.TickOf(jobclient.WithZone(s)), new(api.Tick))
	report := &api.JobReport{Name: s.Name, Action: api.JobSchedule, Tick: tick}
	return wrapError("schedule job", s.Name, c.engine.ChangeJob(ctx, report))
}

// ExpectJob makes a job late whenever its last success is older than d, which is at most 400 days.
// It is for jobs without a schedule. A job that does not exist is created, and is late after d. A d
// of 0 removes the expectation.
//
// It needs the right to acquire the name. The error is ErrLimit if too many jobs have a deadline,
// ErrNotHeld if d is 0 and there is no such job, or ErrUnsupported. If ctx ends first, the change
// might still take effect; repeating it is harmless.
func (c *Client) ExpectJob(ctx context.Context, name string, d time.Duration) error {
	report := &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Duration(d)}
	return wrapError("expect job", name, c.engine.ChangeJob(ctx, report))
}

// ForgetJob deletes a job with its history and its schedule, so that its current slot is due again.
// It ends the ticks that wait, but releases no lock. The error is ErrNotHeld if there is no such
// job; otherwise it is like ExpectJob.
func (c *Client) ForgetJob(ctx context.Context, name string) error {
	return wrapError("forget job", name, c.engine.ChangeJob(ctx, &api.JobReport{Name: name, Action: api.JobForget}))
}
