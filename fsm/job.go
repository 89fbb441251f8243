package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A job is the history of a recurring task, such as a cron job. A run is one execution of it under
// one grant. Its start travels in the acquire and its end in the release or close, so the history
// costs no log entries. If the grant ends in any other way, so does the run, in the same entry.
//
//	api/job.go       what readers see; api/job_report.go: what commands say
//	job_tick.go      whether a tick is due; job_slot.go: what became of each slot
//	job_schedule.go  which schedule a job has
//	job_refusal.go   the trace of ticks that do not run
//	job_run.go       starting and ending runs, and OpJob
//	job_table.go     the table; job_eviction.go: its bound
//	job_view.go      reading jobs; job_codec.go: encoding them
//
// # Safety
//
// Invariant: unless forced, no slot starts after its success or beyond its attempts, scheduled runs
// do not overlap (I14), and a slot that needed a run and got none makes a registered job late until
// a later one succeeds. That needs no timer: readers work it out (lockapi/job/jobview).
//
// Assumptions:
//
//   - A tick is still due when it is granted. Enforced by [State.mayRun], and for the window by the
//     clients, because machine time stops in an outage (lockapi/job/jobclient/tick.go).
//   - Only a live client claims a slot. Enforced by [State.isConnected], and by deadUsers in
//     lockapi/local. A silent host keeps its claim for a TTL, and its run then counts as failed.
//   - A confirmed report counts, even without its grant. Enforced by [State.reportLate].
//   - The host's clock, which names the slot, is within minutes of its node's, and that is not far
//     behind the last success. Enforced by [tickFault] and [jobRecord.objection].
//   - Hosts agree on slots and work. Enforced by [api.Slot.Covers] for zone databases. For the
//     rest, [api.Calendar.Alternation] and [jobRecord.hasOtherWork] only raise an alarm.
//   - Every success is reported in time, the history survives, work ends with its grant, and the
//     nodes' clocks are right. Left to the user: "When something goes wrong" in
//     docs/reference/jobs.md.

// A jobRecord is a job as the state keeps it. api.Job documents the exported fields. It is
// immutable.
type jobRecord struct {
	Name string
	Lock string
	api.Calendar
	Expect   api.Duration
	Since    api.Stamp
	Failures uint32
	Runs     []*runRecord // see retain

	callers []jobCaller
	owner   string    // the identity that last changed it, which is charged for it
	used    api.Index // the entry that last changed it
}

// A runRecord is a run, and what no view reveals about it. It is immutable.
type runRecord struct {
	api.Run
	grant api.GrantRef // while it is running; without a proof
	proof credential   // of its session, which a late report must present
}

// last returns the latest run that matches, or nil. j can be nil.
func (j *jobRecord) last(matches func(*runRecord) bool) *runRecord {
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

// stampAt returns the stamp of a later machine time, at which no wall clock was read.
func stampAt(t api.Stamp, now api.Instant) api.Stamp {
	return api.Stamp{Wall: t.Wall + api.WallTime(now.Sub(t.At)), At: now}
}

func (j *jobRecord) isMonitored() bool {
	return j.Schedule.Expression != "" || j.Expect > 0 || j.Rejected.Verdict != 0
}

// running returns how many of the job's runs have not ended.
func (j *jobRecord) running() (n int) {
	for _, r := range j.Runs {
		if r.Running() {
			n++
		}
	}
	return n
}

func (r *runRecord) isJudged() bool        { return !r.HistoryOnly }
func (r *runRecord) isScheduled() bool     { return r.Slot.At != 0 }
func (r *runRecord) runsOnSchedule() bool  { return r.isScheduled() && r.Running() }
func (r *runRecord) isJudgedSuccess() bool { return !r.HistoryOnly && r.Succeeded() }
func (r *runRecord) isJudgedFailure() bool { return !r.HistoryOnly && r.Failed() }

// decisive returns the runs that decide whether the job is due, late or failing. Some can be nil.
func (j *jobRecord) decisive() []*runRecord {
	return []*runRecord{
		j.last((*runRecord).Succeeded), j.last((*runRecord).isJudgedSuccess), j.last((*runRecord).isJudgedFailure),
		j.last((*runRecord).isJudged),
	}
}

// retain returns the runs to keep: the running ones, the latest few, and as many that failed, so
// that a job that runs every minute does not push out last night's failure.
func (j *jobRecord) retain() (kept []*runRecord) {
	decisive := j.decisive()
	ended, failed := 0, 0
	for _, r := range slices.Backward(j.Runs) {
		needed := r.Running() || slices.Contains(decisive, r)
		if !r.Running() {
			ended++
		}
		if r.Failed() {
			failed++
			if failed > JobOutputsKept {
				r = r.withoutOutput()
			}
		}
		if needed || ended <= JobRunsKept || r.Failed() && failed <= JobRunsKept {
			kept = append(kept, r)
		}
	}
	slices.Reverse(kept)
	return kept
}

// essential returns what eviction leaves of a needed job's runs.
func (j *jobRecord) essential() (kept []*runRecord) {
	needed := j.decisive()
	for _, r := range j.Runs {
		if r.Running() || slices.Contains(needed, r) {
			kept = append(kept, r.withoutOutput())
		}
	}
	return kept
}

func (r *runRecord) withoutOutput() *runRecord {
	if r.Output == "" {
		return r
	}
	less := *r
	less.Output = ""
	return &less
}

// cloneOrigin copies the strings, which might alias an entry.
func cloneOrigin(o api.Origin) api.Origin {
	return api.Origin{
		Host: strings.Clone(o.Host), Who: strings.Clone(o.Who), Why: strings.Clone(o.Why), Manual: o.Manual,
	}
}
