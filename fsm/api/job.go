package api

import "slices"

// A Job is the configuration and the history of one job. It is immutable.
type Job struct {
	Name string
	Lock string // the first name of its latest acquire; "" if there was none
	// Every is the interval that its latest scheduled acquire stated, or 0.
	Every Duration
	// Expect, if not 0, is how old its last success can be before it is late.
	Expect Duration
	// Since is when it first had an Every or an Expect.
	Since Stamp
	// Failures counts the runs that have ended without success since the last successful one.
	Failures uint32
	// Runs are in the order of their start. Only recent runs and recent failures are kept.
	Runs []*Run
}

// A Run is one execution of a job. It is immutable.
type Run struct {
	Token Token // of its first lock; 0 if it never had one
	Origin
	RunEnd
	Scheduled bool     // its acquire stated an interval
	MaxRun    Duration // the time limit that its client enforces; 0 means none
	Started   Stamp
	Ended     Stamp  // zero while it is running
	Overlaps  uint32 // later ticks that were skipped because of it
}

// An Origin says who started a run, and where. It is the client's own claim.
type Origin struct {
	Host, User, Why string
	Manual          bool // a person started it, not a scheduler
}

// A RunEnd says how a run ended.
type RunEnd struct {
	Result RunResult
	Code   uint8    // RunFailed: the exit code; RunSignaled: the signal
	Took   Duration // by the client's monotonic clock; in machine time if it did not report
	Output string   // the end of its output, unless it succeeded
}

// A RunResult is the state of a run. Its values are part of the wire and log formats.
type RunResult uint8

// Clients report the results up to RunInterrupted.
const (
	_              RunResult = iota
	RunOK                    // it succeeded
	RunFailed                // it exited with a code other than 0
	RunSignaled              // a signal killed it
	RunTimedOut              // its client ended it after MaxRun
	RunNotStarted            // its command could not be executed
	RunInterrupted           // its client ended it because the lock was lost
	RunForced                // an operator released its lock
	RunLost                  // its grant ended without a report, so it might have succeeded
	RunRunning
	runResultEnd
)

// String returns the result as it appears in JSON and test data.
func (r RunResult) String() string {
	if r == 0 || r >= runResultEnd {
		return "unknown"
	}
	return [...]string{
		RunOK: "ok", RunFailed: "failed", RunSignaled: "signaled", RunTimedOut: "timed_out", RunNotStarted: "not_started",
		RunInterrupted: "interrupted", RunForced: "forced", RunLost: "lost", RunRunning: "running",
	}[r]
}

// A WallTime is a wall-clock time, in nanoseconds since 1970 UTC.
type WallTime int64

// A Stamp is a moment by both clocks. Neither suffices for jobs. Machine time stops while the
// cluster is down, so that last night's success would look recent. A wall clock that was far ahead
// would make it look recent for years.
type Stamp struct {
	Wall WallTime
	At   Instant
}

// Sub returns the time from an earlier stamp to t, by the clock that counts more.
func (t Stamp) Sub(earlier Stamp) Duration {
	return max(Duration(t.Wall-earlier.Wall), t.At.Sub(earlier.At))
}

// JobSlack returns by how much a job with an interval can be early or late: an eighth of the
// interval, up to three hours. That covers a night's retries, clock skew and daylight saving time.
func JobSlack(every Duration) Duration { return min(every/8, 3*Hour) }

// LateAfter returns how old the job's last success can be before it is late, or 0 if it never is.
func (j *Job) LateAfter() Duration {
	if j.Expect > 0 {
		return j.Expect
	}
	return j.Every + JobSlack(j.Every)
}

// Succeeded reports whether the run has succeeded.
func (r *Run) Succeeded() bool { return r.Result == RunOK }

// Running reports whether the run has not ended.
func (r *Run) Running() bool { return r.Result == RunRunning }

// Failed reports whether the run has ended without a reported success.
func (r *Run) Failed() bool { return !r.Succeeded() && !r.Running() }

// Last returns the latest run that matches, or nil.
func (j *Job) Last(matches func(*Run) bool) *Run {
	for _, r := range slices.Backward(j.Runs) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// A JobView is a job, and the current state of its lock.
type JobView struct {
	*Job // must not be modified
	// LockNow lists at most one holder and one waiter. If the lock has no holder, it is the
	// outermost prefix lock above it that has one, if any.
	LockNow LockView
}
