// Package jobview derives what package lockapi/job describes from the state machine's view of a
// job, and puts it into words. Clients, nodes and the command line share it, so that they judge
// alike.
package jobview

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/token"
)

// overrunMax is how long a client gets to report a run that it has ended at its time limit.
const overrunMax = time.Minute

// An Inspector reads a page of the state.
type Inspector = func(context.Context, backend.Query) (backend.View, error)

// All yields the jobs that q selects, sorted by name. If a read fails, the last pair has the error.
func All(ctx context.Context, inspect Inspector, q backend.Query) iter.Seq2[job.Info, error] {
	q.Jobs, q.Limit = true, backend.PageMax
	return func(yield func(job.Info, error) bool) {
		for q, more := q, true; more; {
			page, err := inspect(ctx, q)
			if err != nil {
				yield(job.Info{}, err)
				return
			}
			for _, v := range page.Jobs {
				if !yield(FromView(v, api.Stamp{Wall: page.Clock, At: page.At}, q.Name != ""), nil) {
					return
				}
				q.After = v.Name
			}
			more = page.More && len(page.Jobs) > 0
		}
	}
}

// List returns the jobs that q selects, in the order of ByAttention.
func List(ctx context.Context, inspect Inspector, q backend.Query) ([]job.Info, error) {
	return ByAttention(All(ctx, inspect, q))
}

// ByAttention collects jobs, and moves those that need attention to the front.
func ByAttention(jobs iter.Seq2[job.Info, error]) (all []job.Info, _ error) {
	for j, err := range jobs {
		if err != nil {
			return nil, err
		}
		all = append(all, j)
	}
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(all, func(a, b job.Info) int {
		return cmp.Compare(rank[a.NeedsAttention], rank[b.NeedsAttention])
	})
	return all, nil
}

func wallTime(t api.Stamp) time.Time { return time.Unix(0, int64(t.Wall)).UTC() }

// FromView returns a job's state at the moment when it was read.
func FromView(v api.JobView, now api.Stamp, withOutput bool) job.Info {
	j := &job.Info{
		Name: v.Name, Lock: v.Lock, Now: wallTime(now), Schedule: v.Schedule.Expression, TZ: v.Schedule.TZ,
		Expect: time.Duration(v.Expect), Failures: int(v.Failures), TZProblem: v.TZProblem,
	}
	j.Judged = j.Schedule != "" || j.Expect > 0 || v.Rejected.Verdict != 0 ||
		v.Last(func(r *api.Run) bool { return !r.HistoryOnly }) != nil
	addRuns(j, v.Runs, now, withOutput)
	if j.Schedule != "" {
		addSlots(j, &v, now.Wall)
	}
	addRefusals(j, &v.Calendar)
	if since := v.Since; v.Expect > 0 {
		if last := v.Last((*api.Run).Succeeded); last != nil {
			since = last.Ended
		}
		if expected := j.Now.Add(time.Duration(v.Expect - now.Sub(since))); j.Schedule == "" || expected.Before(j.Deadline) {
			j.Deadline = expected
		}
	}
	for i := range v.LockNow.Holders {
		h := &v.LockNow.Holders[i]
		if n, ok := admin.NoteOf(h); ok && h.Session == api.ReservedSession {
			j.Pause = &job.Pause{Who: n.Holder(), Why: n.Why()}
			if h.Ends() {
				j.Pause.Until = j.Now.Add(time.Duration(h.Expires))
			}
		}
	}
	j.State = stateOf(j)
	j.NeedsAttention = j.State == job.StateHung || j.Problem != "" || j.Late() || IsInterrupted(j) ||
		isWithheld(&v.TurnedAway) && j.Pause == nil ||
		j.Judged && j.State == job.StateFailed
	return *j
}

func addRuns(j *job.Info, runs []*api.Run, now api.Stamp, withOutput bool) {
	j.Runs = make([]job.Run, len(runs))
	var took []time.Duration
	failures := 0
	for i, r := range runs {
		run := &j.Runs[len(runs)-1-i]
		*run = runOf(r, now)
		if !withOutput {
			run.Output = ""
		}
		if r.Succeeded() && counts(j, run) {
			j.LastSuccess, took = run, append(took, run.Took)
		}
		if r.Failed() {
			failures++
		} else if !r.Running() {
			failures = 0
		}
	}
	if !j.Judged { // the state machine counts only judged runs
		j.Failures = failures
	}
	slices.Sort(took)
	if len(took) > 0 {
		j.Usually = took[len(took)/2]
	}
}

func runOf(r *api.Run, now api.Stamp) job.Run {
	run := job.Run{
		Token: token.Token(r.Token), End: job.End{Result: job.Result(r.Result.String()), Code: int(r.Code), Output: r.Output},
		Started: wallTime(r.Started),
		Ended:   wallTime(r.Ended), Took: time.Duration(r.Took), Host: r.Host, Who: r.Who, Why: r.Why, Manual: r.Manual,
		Slot: backend.TimeOf(r.Slot.At), MaxRun: time.Duration(r.MaxRun), HistoryOnly: r.HistoryOnly,
	}
	if r.Running() {
		run.Ended, run.Took = time.Time{}, time.Duration(now.Sub(r.Started))
		run.Hung = isHung(r, now)
	}
	return run
}

// isHung reports whether a running run has taken too long.
func isHung(r *api.Run, now api.Stamp) bool {
	switch took := now.Sub(r.Started); {
	case r.HistoryOnly:
		return false
	case r.MaxRun > 0:
		return took > r.MaxRun+r.Grace+api.Duration(overrunMax)
	case r.Slot.At == 0:
		return false
	case r.Slot.Deadline == r.Slot.Next, r.Started.Wall >= r.Slot.Deadline:
		// Its window, or force, allowed it to start just before the next slot.
		return took > api.Duration(r.Slot.Next-r.Slot.At)
	}
	return now.Wall >= r.Slot.Next
}

// latest returns the latest run that decides the state, or nil.
func latest(j *job.Info) *job.Run {
	for i := range j.Runs {
		if counts(j, &j.Runs[i]) {
			return &j.Runs[i]
		}
	}
	return nil
}

func stateOf(j *job.Info) job.State {
	running := Running(j) != nil
	switch {
	case hungRun(j) != nil:
		return job.StateHung
	case j.Problem != "":
		return job.StateMisconfigured
	case j.Failures > 0 && (!running || !j.Deadline.IsZero()):
		return job.StateFailed
	case j.Late() && latest(j) != nil:
		return job.StateLate
	case j.Pause != nil && !running:
		return job.StatePaused
	case running:
		return job.StateRunning
	case latest(j) == nil:
		return job.StateNeverRan
	case latest(j).Result == job.Stopped:
		return job.StateStopped
	}
	return job.StateOK
}

// IsInterrupted reports whether a scheduler's latest run was stopped, as by a deployment, and has
// left its slot undone. A scheduler that ticks once for each slot will not try again.
func IsInterrupted(j *job.Info) bool {
	r := latest(j)
	if r == nil || r.Result != job.Stopped || r.Slot.IsZero() {
		return false
	}
	// A tick at a terminal can have another schedule than its job.
	if r.Manual && !slices.ContainsFunc(j.Slots, func(s job.Slot) bool { return s.At.Equal(r.Slot) }) {
		return false
	}
	return j.LastSuccess == nil || j.LastSuccess.Slot.Before(r.Slot)
}

// hungRun returns a run that is hung, or nil.
func hungRun(j *job.Info) *job.Run {
	for i := range j.Runs {
		if r := &j.Runs[i]; r.Hung {
			return r
		}
	}
	return nil
}

// Running returns the run that has been running longest, or nil.
func Running(j *job.Info) (oldest *job.Run) {
	for i := range j.Runs {
		if r := &j.Runs[i]; counts(j, r) && r.Result == job.Running {
			oldest = r
		}
	}
	return oldest
}

// LastFailure returns the run that most recently failed, or nil.
func LastFailure(j *job.Info) (last *job.Run) {
	for i := range j.Runs {
		if r := &j.Runs[i]; counts(j, r) && r.Result.IsFailure() && (last == nil || r.Ended.After(last.Ended)) {
			last = r
		}
	}
	return last
}

// counts reports whether a run decides the state. A job's lock can have other uses, which do not.
func counts(j *job.Info, r *job.Run) bool { return !r.HistoryOnly || !j.Judged || j.Expect > 0 }
