package api

import "slices"

// A Job is the configuration and the history of one job. It is immutable.
type Job struct {
	Name string
	Lock string // the first name of its latest acquire; "" if there was none
	Calendar
	// Expect, if not 0, is how old its last success can be before it is late.
	Expect Duration
	// Since is when it first had a schedule or an Expect.
	Since Stamp
	// Failures counts the judged runs that have failed since the last one that succeeded.
	Failures uint32
	// Runs are in the order of their start. Only recent runs and recent failures are kept.
	Runs []*Run
}

// A Run is one execution of a job. It is immutable.
type Run struct {
	Token Token // of its first lock; 0 if it never had one
	Origin
	RunEnd
	RunTerms
	Slot    Slot // zero unless a tick started it
	Force   bool // see Tick.Force
	Started Stamp
	Ended   Stamp // zero while it is running
}

// RunTerms say how a run is judged.
type RunTerms struct {
	MaxRun Duration // the time limit that its client enforces; 0 means none
	Grace  Duration // how long it can take to stop after MaxRun
	// HistoryOnly marks a run that does not declare itself a job, such as a service or a
	// deployment. It raises and clears no alarm. The mark is ignored if the job has an Expect.
	HistoryOnly bool
}

// An Origin says who started a run, and where. It is the client's own claim.
type Origin struct {
	Host, Who, Why string
	Manual         bool // it has a terminal, so a person might have started it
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

// The results. See Reportable.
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
	RunStopped  // it ended early on request, which is neither a success nor a failure
	RunRepeated // it succeeded, but so had another run of its slot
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
		RunStopped: "stopped", RunRepeated: "repeated",
	}[r]
}

// RunResultNamed returns the result whose String is name, or 0.
func RunResultNamed(name string) RunResult {
	for r := RunOK; r < runResultEnd; r++ {
		if r.String() == name {
			return r
		}
	}
	return 0
}

// Reportable reports whether a client can end a run with this result.
func (r RunResult) Reportable() bool { return r >= RunOK && r <= RunInterrupted || r == RunStopped }

// IsSuccess reports whether a run with this result has succeeded.
func (r RunResult) IsSuccess() bool { return r == RunOK || r == RunRepeated }

// IsFailure reports whether a run with this result has ended, neither successfully nor on request.
func (r RunResult) IsFailure() bool { return r >= RunFailed && r <= RunLost }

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

// Succeeded reports whether the run has succeeded.
func (r *Run) Succeeded() bool { return r.Result.IsSuccess() }

// Running reports whether the run has not ended.
func (r *Run) Running() bool { return r.Result == RunRunning }

// Failed reports whether the run has failed or was lost.
func (r *Run) Failed() bool { return r.Result.IsFailure() }

// Skips reports whether a later slot began during the run, and within its time limit. That limit
// says that such a run is expected, so the slot is not missed. A run that was granted after its
// window skips nothing, because its client gives the lock back without starting the work.
func (r *Run) Skips(s Slot) bool {
	if r.Slot.At == 0 || r.Force || r.Started.Wall >= r.Slot.Deadline || s.At <= r.Slot.At || r.Slot.Covers(s) {
		return false
	}
	return r.MaxRun > 0 && Duration(s.At-r.Started.Wall) < r.MaxRun && (r.Running() || s.At < r.Ended.Wall)
}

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
	// LockNow lists at most one holder and one waiter.
	LockNow LockView
	// Slots are the latest SlotsKept slots from FirstSlot on that have begun, and then the next
	// one. The node adds them. There are none if it cannot evaluate the schedule.
	Slots []Slot
	// TZProblem says how the node's zone database disagrees with Offset, or is "".
	TZProblem string
}
