// Package job describes scheduled jobs: their runs, and whether they need attention.
//
// Every instance of a program runs the job, and the lock service lets each scheduled time, or slot,
// succeed once:
//
//	nightly := client.Job("report", job.Spec{Schedule: "0 3 * * *"})
//	go nightly.Run(ctx, report)
//
// See lockapi.Job. `lockd run` does the same for a command that cron starts. Client.InspectJob and
// `lockd jobs` read the history.
package job

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/token"
)

// A Spec says when a job runs. With the zero value, every tick runs, and is recorded.
type Spec struct {
	// Schedule is a cron expression, optionally with a leading field for seconds, or the result of
	// Every. Each of its times is a slot. A slot that fails stays due, and one without a success
	// makes the job late. The job adopts a new Schedule when it is deployed.
	Schedule string
	// TZ is the schedule's IANA time zone. The default is this process's. A prefix of Schedule,
	// such as "CRON_TZ=Europe/Berlin ", overrides it.
	TZ string
	// Days is required if Schedule restricts both the day of the month and the weekday.
	Days Days
	// Window is how long after its time a slot can start, at most until the next one. The default
	// is half of that, but two minutes to three hours. With Every, it is the whole interval.
	Window time.Duration
	// Attempts limits how often a slot's work is started, so 1 means at most once, even if that run
	// is lost or stopped. It is at most 255, and 0 means no limit. A fleet without a DataDir, and
	// local://, forget the count when they restart. They refuse a slot that began before their
	// start, with TickExhausted: only Force runs it.
	Attempts int
	// MaxRun, if not 0, is the timeout of a run's context. The locks are held until its function
	// returns, and a run that takes a minute longer is hung. Slots that begin during a run, within
	// its MaxRun, raise no alarm. The latest can still start afterwards, within its window.
	MaxRun time.Duration

	// Work, if set, identifies what the job does. A client's ticks for one slot must agree on it,
	// so that two tasks cannot share a name by mistake: see TickOtherWork.
	//
	// Experimental: it can change or be removed in a minor release.
	Work string
	// Process is set if a scheduler starts a process for each tick, as with `lockd run`. The job is
	// then registered only by its ticks, TZ has no default, and all ticks of a host must agree on
	// Work.
	//
	// Experimental: it can change or be removed in a minor release.
	Process *Process
}

// A Process describes a process that ticks once, and exits.
//
// Experimental: it can change or be removed in a minor release.
type Process struct {
	Host   string        // the default is the host's name
	Manual bool          // it has a terminal, so its ticks replace no existing schedule
	Grace  time.Duration // how long its run can take to stop after Spec.MaxRun
	// HistoryOnly records a run that is not a job, such as a service or a deployment. It raises and
	// clears no alarm, unless Client.ExpectJob has made the name a job.
	HistoryOnly bool
}

// Days says on which days an expression such as "0 3 1-7 * MON" matches. Schedulers disagree.
type Days uint8

// The rules for the two day fields.
const (
	_         Days = iota
	EitherDay      // on days 1 to 7, and on every Monday, as in gocron
	BothDays       // on the first Monday
	CronDays       // as in Debian's cron: BothDays if a field begins with *, and otherwise EitherDay
)

// Every returns the Schedule with a slot at midnight and after each interval, such as "@every
// 5m0s". It panics unless the interval is whole seconds, and divides a day. For a configured
// interval, write that string instead, and the job's methods return ErrInvalid.
func Every(interval time.Duration) string {
	if interval <= 0 || interval%time.Second != 0 || 24*time.Hour%interval != 0 {
		panic("job: Every needs whole seconds that divide a day, not " + interval.String())
	}
	return "@every " + interval.String()
}

// A Verdict says why a tick did not start its job: see lockapi.TickError.
type Verdict string

// The verdicts of a tick that has nothing to do. They are not errors.
const (
	TickDone     Verdict = "done"     // the slot has succeeded
	TickClaimed  Verdict = "claimed"  // a connected client runs it, or waits for its lock
	TickSkipped  Verdict = "skipped"  // it began during an earlier run, within its Spec.MaxRun
	TickPredates Verdict = "predates" // it is older than the job's schedule: see also Job.CatchUp
)

// The verdicts that match ErrNotRun.
const (
	TickDue       Verdict = "due"       // the slot is due, but did not get its lock in time
	TickClosed    Verdict = "closed"    // its window has ended without a success
	TickExhausted Verdict = "exhausted" // it has used up Spec.Attempts
	TickForgotten Verdict = "forgotten" // the job was deleted, or its fleet restarted, while it waited
)

// The verdicts that match ErrInvalid.
const (
	TickOtherWork     Verdict = "other_work"     // its caller has ticked the slot with other work
	TickSkewed        Verdict = "skewed"         // this host's clock is over two minutes from the node's
	TickFuture        Verdict = "future"         // the last successful slot is in the node's future
	TickBadExpression Verdict = "bad_expression" // the node cannot evaluate Spec.Schedule
	TickBadTZ         Verdict = "bad_tz"         // neither this host nor the node knows Spec.TZ
)

// A Result is the state of a run, by its name in JSON.
type Result string

// A client can report the results from OK to Stopped.
const (
	OK          Result = "ok"
	Failed      Result = "failed"      // End.Code is the exit code
	Signaled    Result = "signaled"    // End.Code is the signal that killed it
	TimedOut    Result = "timed_out"   // its client ended it after Spec.MaxRun
	NotStarted  Result = "not_started" // its command could not be executed
	Interrupted Result = "interrupted" // its client ended it because the lock was lost
	Stopped     Result = "stopped"     // it ended early on request: neither a success nor a failure
	Repeated    Result = "repeated"    // it succeeded, but so had another run of its slot
	Forced      Result = "forced"      // an operator released its lock
	Lost        Result = "lost"        // its grant ended without a report, so it might have succeeded
	Running     Result = "running"
)

// IsFailure reports whether a run with this result has ended, neither successfully nor on request.
func (r Result) IsFailure() bool { return api.RunResultNamed(string(r)).IsFailure() }

// An End says how a run ended.
type End struct {
	Result Result
	Code   int // 0 to 255
	// Output explains a run that did not succeed. Its last 4 KiB are kept, for the job's last three
	// failures. Any client that can read the job's name can read it.
	Output string
}

// EndOf returns the End of a function that returned err.
//
// Experimental: it can change or be removed in a minor release.
func EndOf(err error) End {
	if err != nil {
		return End{Result: Failed, Code: 1, Output: err.Error()}
	}
	return End{Result: OK}
}

// A Run is one execution of a job.
type Run struct {
	Token token.Token // the fencing token of its first lock; 0 if it never had one
	End
	Started time.Time // by the clock of the node that received the acquire
	Ended   time.Time // zero while it is running
	// Took is how long it ran or has been running. For a lost run, it includes the session's TTL.
	Took           time.Duration
	Host, Who, Why string
	Manual         bool
	Slot           time.Time     // zero without a schedule
	MaxRun         time.Duration // see Spec
	HistoryOnly    bool          // it raises and clears no alarm, like `lockd run` without a job
	// Hung is set if it is still running beyond its time limit or, without one, at its next slot.
	Hung bool
}

// A State sums up a job. If several apply, the first one in this list counts.
type State string

// The states.
const (
	StateHung          State = "hung"          // see Run.Hung
	StateMisconfigured State = "misconfigured" // see Info.Problem
	// StateFailed: a run has failed since the last success. A job without a deadline leaves this
	// state as soon as it runs again, like a service that was restarted.
	StateFailed   State = "failed"
	StateLate     State = "late"   // the deadline has passed, and it has run before
	StatePaused   State = "paused" // a manual hold blocks its lock
	StateRunning  State = "running"
	StateStopped  State = "stopped" // the last run ended on request
	StateNeverRan State = "never_ran"
	StateOK       State = "ok"
)

// Info is a job's state and history at one moment.
type Info struct {
	Name  string
	Lock  string // the first lock of its latest run; "" if there was none, or it is not readable
	State State
	// Judged is false if the name only has a history: see Run.HistoryOnly.
	Judged bool
	// NeedsAttention is set if a judged job is hung, misconfigured or late, has failed, or was
	// stopped before its slot had succeeded.
	NeedsAttention bool
	Now            time.Time // when it was read, by the clock of the node that responded

	Schedule, TZ string    // see Spec; "" without a schedule
	Slots        []Slot    // the last 20 that have begun since the schedule was set, in order
	Next         time.Time // the next slot
	// Problem says why ticks are rejected or slots cannot be judged, or is "".
	Problem string
	// TZProblem says how the node's zone database differs from the last tick's, which wins, or is
	// "". It raises no alarm.
	TZProblem string
	// Refusals are the latest tick that was rejected, and the latest that was turned away since the
	// last success, if there are any.
	Refusals []Refusal

	Expect time.Duration // see Client.ExpectJob; 0 if not set
	// Deadline is when the job is late unless a run succeeds. It is zero without Schedule and
	// Expect.
	Deadline time.Time
	Failures int // runs that have failed since the last one that succeeded

	// Runs are the running runs, the last 20 others, the last 20 failures and the last success,
	// latest first. In a list of jobs, they have no Output.
	Runs        []Run
	LastSuccess *Run          // nil if there was none
	Usually     time.Duration // the median duration of the successes in Runs
	Pause       *Pause        // nil unless a manual hold blocks its lock
}

// A Pause is a manual hold that blocks a job.
type Pause struct {
	Who, Why string
	Until    time.Time // zero if it does not end
}

// Late reports whether the deadline has passed.
func (j *Info) Late() bool { return !j.Deadline.IsZero() && !j.Now.Before(j.Deadline) }
