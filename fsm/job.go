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
// A job with an interval is not due while its last scheduled run succeeded recently. An acquire for
// it then gets StatusNotDue, before it can take the lock or leave a MinHold behind. So cron can
// tick many times, on every host, and the job runs until it has succeeded once (I14).
//
// A job needs no timer: readers work out whether it is late.
//
//	api/job.go     what readers see; api/job_report.go: what commands say
//	job_run.go     starting and ending runs, and OpJob
//	job_table.go   the table, and eviction
//	job_view.go    reading and encoding jobs

// A jobRecord is a job as the state keeps it. api.Job documents the exported fields. It is
// immutable.
type jobRecord struct {
	Name     string
	Lock     string
	Every    api.Duration
	Expect   api.Duration
	Since    api.Stamp
	Failures uint32
	Runs     []*runRecord // see retain

	owner string    // the identity that last changed it, which is charged for it
	used  api.Index // the entry that last changed it
}

// A runRecord is a run, and what no view reveals about it. It is immutable.
type runRecord struct {
	api.Run
	grant     api.GrantRef // while it is running; without a proof
	proof     uint64       // of its session, which a late report must present
	overlapAt api.Instant  // of the last overlap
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

func (j *jobRecord) isMonitored() bool { return j.Every > 0 || j.Expect > 0 }

func (r *runRecord) succeededOnSchedule() bool { return r.Scheduled && r.Succeeded() }
func (r *runRecord) runsOnSchedule() bool      { return r.Scheduled && r.Running() }

// retain returns the runs to keep: the running ones, the latest few, and as many that failed, so
// that a job that runs every minute does not push out last night's failure.
func (j *jobRecord) retain() (kept []*runRecord) {
	success, scheduled := j.last((*runRecord).Succeeded), j.last((*runRecord).succeededOnSchedule)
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
func (j *jobRecord) essential() (kept []*runRecord) {
	needed := []*runRecord{
		j.last((*runRecord).Succeeded), j.last((*runRecord).succeededOnSchedule), j.last((*runRecord).runsOnSchedule),
		j.last((*runRecord).Failed),
	}
	for _, r := range j.Runs {
		if slices.Contains(needed, r) {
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
		Host: strings.Clone(o.Host), User: strings.Clone(o.User), Why: strings.Clone(o.Why), Manual: o.Manual,
	}
}
