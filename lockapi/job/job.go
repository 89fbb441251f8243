// Package job describes scheduled jobs: their runs, and whether they need attention.
//
// lockd does not schedule anything. Cron, or a timer in every instance of a program, tries to
// acquire the job's lock, and the lock service keeps the history:
//
//	nightly := client.Mutex("report").WithJob(job.Spec{Every: 24 * time.Hour})
//	grant, err := nightly.TryAcquire(ctx)
//	if errors.Is(err, lockapi.ErrNotDue) || errors.Is(err, lockapi.ErrNotAcquired) {
//		return nil // it has succeeded tonight, or is running elsewhere
//	} else if err != nil {
//		return err
//	}
//	return grant.Finish(ctx, job.EndOf(report(grant.Context())))
//
// `lockd run` does the same for a command. Client.Jobs and `lockd jobs` read the history.
package job

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Spec makes each grant of an acquire a run of a job. Texts that are too long are truncated.
type Spec struct {
	// Name is the job's name. The default is the first lock's.
	Name string
	// Every, if not 0, makes the run a scheduled one. It is not due, and the acquire returns
	// ErrNotDue, while a scheduled run that succeeded started less than Every ago, less an eighth
	// of it or three hours, whichever is shorter. Without a success for as much longer than Every,
	// the job is late. At most 400 days.
	Every time.Duration
	// MaxRun is the time limit that the caller enforces, if any. It is only recorded: a run that
	// outlasts it is shown as hung.
	MaxRun time.Duration
	Host   string // the default is the host's name
	User   string // for whom it runs
	Why    string // a reason, or the URL of a pipeline
	Manual bool   // a person started it, so it is not a tick that another run can make miss
}

// A Result is the state of a run. Its String is the name in JSON.
type Result = api.RunResult

// A client can report the results from OK to Interrupted.
const (
	OK          = api.RunOK
	Failed      = api.RunFailed      // End.Code is the exit code
	Signaled    = api.RunSignaled    // End.Code is the signal that killed it
	TimedOut    = api.RunTimedOut    // its client ended it after Spec.MaxRun
	NotStarted  = api.RunNotStarted  // its command could not be executed
	Interrupted = api.RunInterrupted // its client ended it because the lock was lost
	Forced      = api.RunForced      // an operator released its lock
	Lost        = api.RunLost        // its grant ended without a report, so it might have succeeded
	Running     = api.RunRunning
)

// An End says how a run ended.
type End struct {
	Result Result
	Code   int // 0 to 255
	// Output explains a run that did not succeed. Its last 4 KiB are kept, for the job's last three
	// failures. Any client that can read the job's name can read it.
	Output string
}

// EndOf returns the End of a function that returned err.
func EndOf(err error) End {
	if err != nil {
		return End{Result: Failed, Code: 1, Output: err.Error()}
	}
	return End{Result: OK}
}

// A Run is one execution of a job.
type Run struct {
	Token uint64 // the fencing token of its first lock; 0 if it never had one
	End
	Started time.Time // by the clock of the node that received the acquire
	Ended   time.Time // zero while it is running
	// Took is how long it ran or has been running. For a lost run, it includes the session's TTL.
	Took            time.Duration
	Host, User, Why string
	Manual          bool
	Scheduled       bool          // it had a Spec.Every
	MaxRun          time.Duration // see Spec
	Overlaps        int           // later ticks that were skipped because it was still running
}

// A State sums up a job. If several apply, the first one in this list counts.
type State string

// The states.
const (
	// StateHung: a run has made a later tick skip, or has outlasted its time limit.
	StateHung State = "hung"
	// StateFailed: the last run that ended did not succeed. A job without a deadline leaves this
	// state as soon as it runs again, like a service that was restarted.
	StateFailed   State = "failed"
	StateLate     State = "late"   // the deadline has passed, and it has run before
	StatePaused   State = "paused" // a manual hold blocks its lock
	StateRunning  State = "running"
	StateNeverRan State = "never_ran"
	StateOK       State = "ok"
)

// A Job is a job's state and history at one moment.
type Job struct {
	Name  string
	Lock  string // the first lock of its latest run; "" if there was none, or it is not readable
	State State
	// NeedsAttention is set if the job is hung or late, or has failed. A failure that a person saw
	// at a terminal counts only for a job with a deadline.
	NeedsAttention bool
	Now            time.Time // when it was read, by the clock of the node that responded

	Every  time.Duration // the latest Spec.Every, or 0
	Expect time.Duration // see Client.ExpectJob; 0 if not set
	// Deadline is when the job is late unless a run succeeds. It is zero without Every and Expect.
	Deadline time.Time
	Failures int // runs that have ended without success since the last one that succeeded

	// Runs are the running runs, the last 20 others, the last 20 failures and the last success,
	// latest first. In a list of jobs, they have no Output.
	Runs        []Run
	LastSuccess *Run          // nil if there was none
	Usually     time.Duration // the median duration of the successes in Runs
	Pause       *Pause        // nil unless a manual hold blocks its lock
}

// A Pause is a manual hold that blocks a job.
type Pause struct {
	By, Why string
	Until   time.Time // zero if it does not end
}

// Late reports whether the deadline has passed.
func (j *Job) Late() bool { return !j.Deadline.IsZero() && j.Now.After(j.Deadline) }

// Running returns the run that has been running longest, or nil.
func (j *Job) Running() (oldest *Run) {
	for i := range j.Runs {
		if j.Runs[i].Result == Running {
			oldest = &j.Runs[i]
		}
	}
	return oldest
}

// LastFailure returns the run that most recently ended without success, or nil.
func (j *Job) LastFailure() (last *Run) {
	for i := range j.Runs {
		if r := &j.Runs[i]; r.Result != OK && r.Result != Running && (last == nil || r.Ended.After(last.Ended)) {
			last = r
		}
	}
	return last
}
