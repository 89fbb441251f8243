package jobs

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
)

// A Job is a job as the state keeps it. api.Job documents the exported fields. It is
// immutable.
type Job struct {
	Name string
	Lock string
	api.Calendar
	Expect   api.Duration
	Since    api.Stamp
	Failures uint32
	Runs     []*Run // see retain

	callers []caller
	owner   string    // the identity that last changed it, which is charged for it
	used    api.Index // the entry that last changed it
}

// New returns an empty job, for which the identity owner is charged.
func New(name, owner string) *Job { return &Job{Name: name, owner: owner} }

// A Run is a run, and what no view reveals about it. It is immutable.
type Run struct {
	api.Run
	Grant api.GrantRef          // while it is running; without a proof
	Proof credential.Credential // of its session, which a late report must present
}

// last returns the latest run that matches, or nil. j can be nil.
func (j *Job) last(matches func(*Run) bool) *Run {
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

func (j *Job) isMonitored() bool {
	return j.Schedule.Expression != "" || j.Expect > 0 || j.Rejected.Verdict != 0
}

// running returns how many of the job's runs have not ended.
func (j *Job) running() (n int) {
	for _, r := range j.Runs {
		if r.Running() {
			n++
		}
	}
	return n
}

func (r *Run) isJudged() bool        { return !r.HistoryOnly }
func (r *Run) isScheduled() bool     { return r.Slot.At != 0 }
func (r *Run) runsOnSchedule() bool  { return r.isScheduled() && r.Running() }
func (r *Run) isJudgedSuccess() bool { return !r.HistoryOnly && r.Succeeded() }
func (r *Run) isJudgedFailure() bool { return !r.HistoryOnly && r.Failed() }

// decisive returns the runs that decide whether the job is due, late or failing. Some can be nil.
func (j *Job) decisive() []*Run {
	return []*Run{
		j.last((*Run).Succeeded), j.last((*Run).isJudgedSuccess), j.last((*Run).isJudgedFailure),
		j.last((*Run).isJudged),
	}
}

// retain returns the runs to keep: the running ones, the latest few, and as many that failed, so
// that a job that runs every minute does not push out last night's failure.
func (j *Job) retain() (kept []*Run) {
	decisive := j.decisive()
	ended, failed := 0, 0
	for _, r := range slices.Backward(j.Runs) {
		needed := r.Running() || slices.Contains(decisive, r)
		if !r.Running() {
			ended++
		}
		if r.Failed() {
			failed++
			if failed > OutputsKept {
				r = r.withoutOutput()
			}
		}
		if needed || ended <= RunsKept || r.Failed() && failed <= RunsKept {
			kept = append(kept, r)
		}
	}
	slices.Reverse(kept)
	return kept
}

// essential returns what eviction leaves of a needed job's runs.
func (j *Job) essential() (kept []*Run) {
	needed := j.decisive()
	for _, r := range j.Runs {
		if r.Running() || slices.Contains(needed, r) {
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

// cloneOrigin copies the strings, which might alias an entry.
func cloneOrigin(o api.Origin) api.Origin {
	return api.Origin{
		Host: strings.Clone(o.Host), Who: strings.Clone(o.Who), Why: strings.Clone(o.Why), Manual: o.Manual,
	}
}

// View returns the part of a job that readers may see.
func (j *Job) View() *api.Job {
	shown := &api.Job{
		Name: j.Name, Lock: j.Lock, Calendar: j.Calendar, Expect: j.Expect, Since: j.Since, Failures: j.Failures,
	}
	shown.Runs = slices.Grow(shown.Runs, len(j.Runs))
	for _, r := range j.Runs {
		shown.Runs = append(shown.Runs, &r.Run)
	}
	return shown
}

// ScheduledSession returns the session that runs one of the job's slots, or false if none does.
func (j *Job) ScheduledSession() (api.SessionID, bool) {
	if r := j.last((*Run).runsOnSchedule); r != nil {
		return r.Grant.Session, true
	}
	return 0, false
}
