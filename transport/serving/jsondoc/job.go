package jsondoc

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

// Job is the JSON of a job, as in `lockd jobs --json` and GET /v1/jobs: see job.Info. Times are in
// UTC, even in the summary.
type Job struct {
	Name           string    `json:"name"`
	Lock           string    `json:"lock"`
	State          job.State `json:"state"`
	Judged         bool      `json:"judged"`
	NeedsAttention bool      `json:"needs_attention"`
	Summary        string    `json:"summary"`
	Schedule       string    `json:"schedule,omitempty"`
	TZ             string    `json:"tz,omitempty"`
	Slots          []Slot    `json:"slots,omitempty"` // latest last
	Next           time.Time `json:"next_slot,omitzero"`
	TZProblem      string    `json:"tz_problem,omitempty"`
	Refusals       []Refusal `json:"refusals,omitempty"`
	ExpectMS       int64     `json:"expect_ms,omitempty"`
	Deadline       time.Time `json:"deadline,omitzero"`
	Late           bool      `json:"late"`
	Failures       int       `json:"consecutive_failures"`
	UsuallyMS      int64     `json:"usually_ms"`
	LastSuccess    *Run      `json:"last_success"`
	LastFailure    *Run      `json:"last_failure"`
	Running        *Run      `json:"running"` // the run that has been running longest
	Pause          *Pause    `json:"pause,omitempty"`
	Runs           []Run     `json:"runs,omitempty"` // latest first; only for a single job
}

// Slot is one scheduled time of a job.
type Slot struct {
	At       time.Time     `json:"at"`
	Deadline time.Time     `json:"deadline"`
	State    job.SlotState `json:"state"`
}

// Refusal is the trace of a tick that did not run.
type Refusal struct {
	Verdict job.Verdict `json:"verdict"`
	Cause   string      `json:"cause"`
	At      time.Time   `json:"at"`
	Host    string      `json:"host"`
	Count   int         `json:"count"`
}

// Run is one execution of a job.
type Run struct {
	Token uint64 `json:"token,string"`
	// Result is running, ok, repeated, stopped, failed, signaled, timed_out, not_started,
	// interrupted, forced or lost.
	Result  string    `json:"result"`
	Outcome string    `json:"outcome"` // the result in words
	Code    int       `json:"code"`    // the exit code or the signal
	Started time.Time `json:"started"`
	Ended   time.Time `json:"ended,omitzero"`
	TookMS  int64     `json:"took_ms"`
	Host    string    `json:"host"`
	Who     string    `json:"who"`
	Why     string    `json:"why,omitempty"`
	Manual  bool      `json:"manual"`
	Slot    time.Time `json:"slot,omitzero"`
	Judged  bool      `json:"judged"`
	Output  string    `json:"output,omitempty"` // invalid UTF-8 is replaced
}

// Pause is the manual hold that blocks a job.
type Pause struct {
	Who   string    `json:"who"`
	Why   string    `json:"why,omitempty"`
	Until time.Time `json:"until,omitzero"`
}

// NewJob converts a job to its JSON form in a list.
func NewJob(j *job.Info) Job {
	var slots []Slot
	for _, slot := range j.Slots {
		slots = append(slots, Slot(slot))
	}
	var refusals []Refusal
	for _, r := range j.Refusals {
		refusals = append(refusals, Refusal(r))
	}
	return Job{
		Name: j.Name, Lock: j.Lock, State: j.State, NeedsAttention: j.NeedsAttention, Summary: jobview.Summary(j, time.UTC),
		Judged: j.Judged, Schedule: j.Schedule, TZ: j.TZ, Slots: slots, Next: j.Next,
		TZProblem: j.TZProblem, Refusals: refusals,
		ExpectMS: j.Expect.Milliseconds(), Deadline: j.Deadline, Late: j.Late(),
		Failures: j.Failures, UsuallyMS: j.Usually.Milliseconds(), LastSuccess: newRun(j.LastSuccess),
		LastFailure: newRun(jobview.LastFailure(j)), Running: newRun(jobview.Running(j)), Pause: (*Pause)(j.Pause),
	}
}

// NewJobWithRuns is NewJob with the job's history.
func NewJobWithRuns(j *job.Info) Job {
	d := NewJob(j)
	for i := range j.Runs {
		d.Runs = append(d.Runs, *newRun(&j.Runs[i]))
	}
	return d
}

func newRun(r *job.Run) *Run {
	if r == nil {
		return nil
	}
	return &Run{
		Token: uint64(r.Token), Result: string(r.Result), Outcome: jobview.Outcome(r), Code: r.Code,
		Started: r.Started, Ended: r.Ended,
		TookMS: r.Took.Milliseconds(), Host: r.Host, Who: r.Who, Why: r.Why, Manual: r.Manual, Slot: r.Slot,
		Judged: !r.HistoryOnly, Output: strings.ToValidUTF8(r.Output, "\uFFFD"),
	}
}
