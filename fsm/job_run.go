package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/quota"
)

// A runRequest is the run that an acquire starts when it is granted. It is immutable.
type runRequest struct {
	JobReport
	asked Stamp
}

// isScheduled reports whether the run starts only if its job is due. q can be nil.
func (q *runRequest) isScheduled() bool { return q != nil && q.Every > 0 }

// acquireForJob is State.admit for an acquire that starts a run.
func (s *State) acquireForJob(ss *session, r *request, c *Command, hash uint64) (result Result) {
	r.run, result = s.requestRun(c, r.identity)
	if result.Status != 0 {
		return result
	}
	if s.mayRun(r.run) == StatusNotDue { // whether or not the lock is free; admit checks the rest
		return Result{Status: StatusNotDue}
	}
	result = s.admit(ss, ss, r, c, hash)
	if result.Status == StatusBusy {
		return s.skipTick(r.run, c, result)
	}
	return result
}

// requestRun returns the run that a command asks for. If it states an interval, the job is
// monitored from now on, so that it becomes late even if it never gets its lock.
func (s *State) requestRun(c *Command, by *identity) (*runRequest, Result) {
	q := &runRequest{asked: Stamp{c.Clock, s.now}, JobReport: JobReport{
		Name: strings.Clone(c.Job.Name), Origin: c.Job.clone(), Every: c.Job.Every, MaxRun: c.Job.MaxRun,
	}}
	if old := s.job(q.Name); q.Every == 0 || old != nil && old.Every == q.Every {
		return q, Result{}
	}
	return q, s.monitor(q.Name, by, q.asked, func(j *Job) {
		j.Every = q.Every
		if len(c.Specs) > 0 {
			j.Lock = strings.Clone(c.Specs[0].Name)
		}
	})
}

// monitor gives a job an interval or an expectation, within the identity's quota.
func (s *State) monitor(name string, by *identity, now Stamp, set func(*Job)) Result {
	j := s.editJob(name, by.Title())
	if !j.isMonitored() {
		if refusal := s.checkQuota(by, quota.Jobs, 1); refusal.Status != 0 {
			return refusal
		}
		j.Since = now
	}
	set(j)
	s.putJob(j)
	return Result{}
}

// mayRun returns 0 if a run can start now. A scheduled one gets StatusNotDue after a recent
// success, and StatusBusy while another is running, whose locks need not exclude its own.
func (s *State) mayRun(q *runRequest) Status {
	if !q.isScheduled() {
		return 0
	}
	j := s.job(q.Name)
	last := j.Last((*Run).succeededOnSchedule)
	//fault:job-runs-twice false
	if last != nil && q.asked.until(s.now).Sub(last.Started) < q.Every-slack(q.Every) {
		return StatusNotDue
	}
	//fault:job-runs-overlap false
	if j.Last((*Run).runsOnSchedule) != nil {
		return StatusBusy
	}
	return 0
}

// skipTick returns the response to an acquire that finds its lock busy. If it has lost to a run of
// an earlier tick, that is an overlap. Only the first host of each tick learns of it, so that one
// reports it: Token and Since are then the run's token and start, and Count is its overlaps.
func (s *State) skipTick(q *runRequest, c *Command, busy Result) Result {
	j := s.job(q.Name)
	if j == nil || q.Manual || c.Wait != 0 {
		return busy
	}
	at := slices.IndexFunc(j.Runs, (*Run).Running)
	if at < 0 {
		return busy
	}
	r := *j.Runs[at]
	if s.now.Sub(max(r.Started.At, r.overlapAt)) < tickWidth(c.MinHold) {
		return busy
	}
	// With an interval, extra ticks are only there for retries. They lose nothing to a run that
	// takes as long as usual.
	if last := j.Last((*Run).Succeeded); q.isScheduled() && last != nil &&
		s.now.Sub(r.Started.At)/2 < min(last.Took, q.Every/2) {
		return busy
	}
	r.Overlaps, r.overlapAt = r.Overlaps+1, s.now
	j = s.editJob(q.Name, j.owner)
	j.Runs[at] = &r
	s.putJob(j)
	busy.Token = r.Token
	busy.Since = r.Started.At
	busy.Count = r.Overlaps
	return busy
}

// tickWidth returns how far apart the hosts' acquires for one tick can be.
func tickWidth(minHold Duration) Duration {
	if minHold > 0 {
		return minHold
	}
	return 60 * Second
}

func (q *runRequest) newRun(now Instant) *Run {
	return &Run{
		Origin: q.Origin, RunEnd: RunEnd{Result: RunRunning}, Scheduled: q.isScheduled(), MaxRun: q.MaxRun,
		Started: q.asked.until(now),
	}
}

// startRun records the run of a request that was just granted.
func (s *State) startRun(r *request, lock string, given *Result) {
	j := s.editJob(r.run.Name, r.identity.Title())
	running := 0
	for _, other := range j.Runs {
		if other.Running() {
			running++
		}
	}
	if running >= JobRunningMax && !r.run.isScheduled() {
		return
	}
	run := r.run.newRun(s.now)
	run.Token, run.grant = given.Token, GrantRef{Session: r.session, Grant: given.Grant}
	run.proof = s.session(r.session).secret.Proof()
	j.Lock, j.Runs = strings.Clone(lock), append(j.Runs, run)
	s.putJob(j)
}

// runOf returns a copy of the job that a grant runs, for editing, and the run's index. The job is
// nil if there is none.
func (s *State) runOf(id GrantID) (j *Job, at int) {
	name, found := s.running[id]
	if !found {
		return nil, 0
	}
	j = s.editJob(name, s.job(name).owner)
	return j, slices.IndexFunc(j.Runs, func(r *Run) bool { return r.grant.Grant == id })
}

// reportRun ends the run of a grant that its client releases.
func (s *State) reportRun(id GrantID, c *Command) {
	if j, at := s.runOf(id); j != nil {
		s.endRun(j, at, c.Job.End, Stamp{c.Clock, s.now})
	}
}

// reportOwnRun ends a run of a session that its client closes, so that a client that runs one job
// needs no release.
func (s *State) reportOwnRun(ss *session, c *Command) {
	own := func(r *Run) bool { return r.Token == c.Job.Run && r.grant.Session == ss.id }
	if r := s.job(c.Job.Name).Last(own); r != nil {
		s.reportRun(r.grant.Grant, c)
	}
}

// loseRun ends the run, if any, of a grant that ends without a report.
func (s *State) loseRun(id GrantID, why Status) {
	j, at := s.runOf(id)
	if j == nil {
		return
	}
	if why == StatusAbandoned { // its client never had the grant
		j.Runs = slices.Delete(j.Runs, at, at+1)
		s.putJob(j)
		return
	}
	started := j.Runs[at].Started
	end := RunEnd{Result: RunLost, Took: s.now.Sub(started.At)}
	if why == StatusForced {
		end.Result = RunForced
	}
	s.endRun(j, at, end, started.until(s.now))
}

// endRun sets the result of a run, or replaces a lost one's.
func (s *State) endRun(j *Job, at int, end RunEnd, now Stamp) {
	r := *j.Runs[at]
	wasRunning := r.Running()
	r.RunEnd, r.grant, r.Output = end, GrantRef{}, strings.Clone(end.Output)
	if r.Succeeded() {
		r.Output = ""
	}
	switch {
	case wasRunning && r.Succeeded():
		r.Ended, j.Failures = now, 0
	case wasRunning:
		r.Ended, j.Failures = now, j.Failures+1
	case r.Succeeded():
		later := slices.DeleteFunc(slices.Clone(j.Runs[at+1:]), func(r *Run) bool { return !r.Failed() })
		j.Failures = min(j.Failures, uint32(len(later)))
	}
	j.Runs[at] = &r
	j.Runs = j.retain()
	s.putJob(j)
}

// changeJob executes OpJob.
func (s *State) changeJob(c *Command) Result {
	name := strings.Clone(c.Job.Name)
	by := s.quotas.Identify(c.Identity)
	now := Stamp{c.Clock, s.now}
	old, r := s.job(name), Result{}
	switch action := c.Job.Action; {
	case action == JobNotStarted:
		r = s.failToStart(c, by)
	case action == JobExpect && c.Job.Expect > 0:
		r = s.monitor(name, by, now, func(j *Job) { j.Expect = c.Job.Expect })
	case old == nil:
		r.Status = StatusNotHeld
	case action == JobExpect:
		j := s.editJob(name, by.Title())
		j.Every = 0
		j.Expect = 0
		j.Since = Stamp{}
		s.putJob(j)
	case action == JobForget:
		s.deleteJob(old)
	default:
		r = s.reportLate(s.editJob(name, old.owner), c.Job, now)
	}
	if r.Status == 0 {
		r.Status = StatusOK
	}
	return r
}

// reportLate executes JobEnded. The report can arrive before the run's session has expired.
func (s *State) reportLate(j *Job, report *JobReport, now Stamp) Result {
	at := slices.IndexFunc(j.Runs, func(r *Run) bool { return r.Token == report.Run && r.Result >= RunForced })
	if at < 0 {
		return Result{Status: StatusNotHeld}
	}
	//fault:run-reported-by-any false
	if report.Proof == 0 || j.Runs[at].proof != report.Proof {
		return Result{Status: StatusNotHeld}
	}
	end := report.End
	if j.Runs[at].Result == RunForced && end.Result == RunInterrupted {
		end.Result = RunForced // the client cannot tell why it lost the lock
	}
	s.endRun(j, at, end, now)
	return Result{}
}

// failToStart executes JobNotStarted.
func (s *State) failToStart(c *Command, by *identity) Result {
	q, refusal := s.requestRun(c, by)
	if refusal.Status != 0 || s.mayRun(q) != 0 {
		return refusal
	}
	j := s.editJob(q.Name, by.Title())
	if r := j.Last(func(r *Run) bool { return !r.Failed() }); r != nil && s.now.Sub(r.Started.At) < tickWidth(c.MinHold) {
		return Result{}
	}
	j.Runs = append(j.Runs, q.newRun(s.now))
	s.endRun(j, len(j.Runs)-1, c.Job.End, q.asked)
	return Result{}
}
