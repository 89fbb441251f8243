package fsm

import (
	"slices"
	"strings"
)

// A job is the history of a recurring task, such as a cron job. A run is one execution of it under
// one grant. Its start travels in the acquire and its end in the release or close, so the history
// costs no log entries. If the grant ends in any other way, so does the run, in the same entry.
//
// A job with an interval is not due while its last scheduled run succeeded recently. An acquire for
// it then gets StatusNotDue, before it can take the lock or leave a MinHold behind. So cron can
// tick many times, on every host, and the job runs until it has succeeded once (I14).
//
// A job needs no timer: readers work out whether it is late.
//
//	job_report.go  what commands say about jobs
//	job_run.go     starting and ending runs, and OpJob
//	job_table.go   the table, and eviction
//	job_view.go    reading and encoding jobs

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
	// Runs are in the order of their start. See Job.retain.
	Runs []*Run

	owner string // the identity that last changed it, which is charged for it
	used  Index  // the entry that last changed it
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

	grant     GrantRef // while it is running; without a proof
	proof     uint64   // of its session, which a late report must present
	overlapAt Instant  // of the last overlap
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

// until returns the stamp of a later machine time, at which no wall clock was read.
func (t Stamp) until(now Instant) Stamp { return Stamp{t.Wall + WallTime(now.Sub(t.At)), now} }

// slack returns by how much a job with an interval can be early or late: an eighth of the interval,
// up to three hours. That covers a night's retries, clock skew and daylight saving time.
func slack(every Duration) Duration { return min(every/8, 3*Hour) }

// LateAfter returns how old the job's last success can be before it is late, or 0 if it never is.
func (j *Job) LateAfter() Duration {
	if j.Expect > 0 {
		return j.Expect
	}
	return j.Every + slack(j.Every)
}

func (j *Job) isMonitored() bool { return j.Every > 0 || j.Expect > 0 }

// Succeeded reports whether the run has succeeded.
func (r *Run) Succeeded() bool { return r.Result == RunOK }

// Running reports whether the run has not ended.
func (r *Run) Running() bool { return r.Result == RunRunning }

// Failed reports whether the run has ended without a reported success.
func (r *Run) Failed() bool { return !r.Succeeded() && !r.Running() }

func (r *Run) succeededOnSchedule() bool { return r.Scheduled && r.Succeeded() }
func (r *Run) runsOnSchedule() bool      { return r.Scheduled && r.Running() }

// Last returns the latest run that matches, or nil. j can be nil.
func (j *Job) Last(matches func(*Run) bool) *Run {
	if j == nil {
		return nil
	}
	for _, r := range slices.Backward(j.Runs) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// retain returns the runs to keep: the running ones, the latest few, and as many that failed, so
// that a job that runs every minute does not push out last night's failure.
func (j *Job) retain() (kept []*Run) {
	success, scheduled := j.Last((*Run).Succeeded), j.Last((*Run).succeededOnSchedule)
	ended, failed := 0, 0
	for _, r := range slices.Backward(j.Runs) {
		if !r.Running() {
			ended++
		}
		if r.Failed() {
			failed++
			if failed > JobOutputsKept {
				r = r.withoutOutput()
			}
		}
		if r.Running() || ended <= JobRunsKept || r.Failed() && failed <= JobRunsKept || r == success || r == scheduled {
			kept = append(kept, r)
		}
	}
	slices.Reverse(kept)
	return kept
}

// essential returns the runs that decide whether a monitored job is due, late or failing.
func (j *Job) essential() (kept []*Run) {
	needed := []*Run{
		j.Last((*Run).Succeeded), j.Last((*Run).succeededOnSchedule), j.Last((*Run).runsOnSchedule), j.Last((*Run).Failed),
	}
	for _, r := range j.Runs {
		if slices.Contains(needed, r) {
			kept = append(kept, r.withoutOutput())
		}
	}
	return kept
}

func (r *Run) withoutOutput() *Run {
	if r.Output == "" {
		return r
	}
	less := *r
	less.Output = ""
	return &less
}

// clone copies the strings, which might alias an entry.
func (o Origin) clone() Origin {
	return Origin{strings.Clone(o.Host), strings.Clone(o.User), strings.Clone(o.Why), o.Manual}
}
