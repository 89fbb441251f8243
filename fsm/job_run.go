package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A runRequest is the run that an acquire starts when it is granted. It is immutable.
type runRequest struct {
	api.JobReport
	asked api.Stamp
}

// isScheduled reports whether the run starts only if its job is due. q can be nil.
func (q *runRequest) isScheduled() bool { return q != nil && q.Every > 0 }

// acquireForJob is State.admit for an acquire that starts a run.
func (s *State) acquireForJob(ss *session, r *request, c *api.Command, hash uint64) (result api.Result) {
	r.run, result = s.requestRun(c, r.identity)
	if result.Status != 0 {
		return result
	}
	if s.mayRun(r.run) == api.StatusNotDue { // whether or not the lock is free; admit checks the rest
		return api.Result{Status: api.StatusNotDue}
	}
	result = s.admit(ss, ss, r, c, hash)
	if result.Status == api.StatusBusy {
		return s.skipTick(r.run, c, result)
	}
	return result
}

// requestRun returns the run that a command asks for. If it states an interval, the job is
// monitored from now on, so that it becomes late even if it never gets its lock.
func (s *State) requestRun(c *api.Command, by *identity) (*runRequest, api.Result) {
	q := &runRequest{asked: api.Stamp{Wall: c.Clock, At: s.now}, JobReport: api.JobReport{
		Name: strings.Clone(c.Job.Name), Origin: cloneOrigin(c.Job.Origin), Every: c.Job.Every, MaxRun: c.Job.MaxRun,
	}}
	if old := s.job(q.Name); q.Every == 0 || old != nil && old.Every == q.Every {
		return q, api.Result{}
	}
	return q, s.monitor(q.Name, by, q.asked, func(j *jobRecord) {
		j.Every = q.Every
		if len(c.Specs) > 0 {
			j.Lock = strings.Clone(c.Specs[0].Name)
		}
	})
}

// monitor gives a job an interval or an expectation, within the identity's quota.
func (s *State) monitor(name string, by *identity, now api.Stamp, set func(*jobRecord)) api.Result {
	j := s.editJob(name, by.Title())
	if !j.isMonitored() {
		if refusal := s.checkQuota(by, quota.Jobs, 1); refusal.Status != 0 {
			return refusal
		}
		j.Since = now
	}
	set(j)
	s.putJob(j)
	return api.Result{}
}

// mayRun returns 0 if a run can start now. A scheduled one gets StatusNotDue after a recent
// success, and StatusBusy while another is running, whose locks need not exclude its own.
func (s *State) mayRun(q *runRequest) api.Status {
	if !q.isScheduled() {
		return 0
	}
	j := s.job(q.Name)
	last := j.last((*runRecord).succeededOnSchedule)
	//fault:job-runs-twice false
	if last != nil && stampAt(q.asked, s.now).Sub(last.Started) < q.Every-api.JobSlack(q.Every) {
		return api.StatusNotDue
	}
	//fault:job-runs-overlap false
	if j.last((*runRecord).runsOnSchedule) != nil {
		return api.StatusBusy
	}
	return 0
}

// skipTick returns the response to an acquire that finds its lock busy. If it has lost to a run of
// an earlier tick, that is an overlap. Only the first host of each tick learns of it, so that one
// reports it: Token and Since are then the run's token and start, and Count is its overlaps.
func (s *State) skipTick(q *runRequest, c *api.Command, busy api.Result) api.Result {
	j := s.job(q.Name)
	if j == nil || q.Manual || c.Wait != 0 {
		return busy
	}
	at := slices.IndexFunc(j.Runs, (*runRecord).Running)
	if at < 0 {
		return busy
	}
	r := *j.Runs[at]
	if s.now.Sub(max(r.Started.At, r.overlapAt)) < tickWidth(c.MinHold) {
		return busy
	}
	// With an interval, extra ticks are only there for retries. They lose nothing to a run that
	// takes as long as usual.
	if last := j.last((*runRecord).Succeeded); q.isScheduled() && last != nil &&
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
func tickWidth(minHold api.Duration) api.Duration {
	if minHold > 0 {
		return minHold
	}
	return 60 * api.Second
}

func (q *runRequest) newRun(now api.Instant) *runRecord {
	return &runRecord{Run: api.Run{
		Origin: q.Origin, RunEnd: api.RunEnd{Result: api.RunRunning}, Scheduled: q.isScheduled(), MaxRun: q.MaxRun,
		Started: stampAt(q.asked, now),
	}}
}

// startRun records the run of a request that was just granted.
func (s *State) startRun(r *request, lock string, given *api.Result) {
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
	run.Token, run.grant = given.Token, api.GrantRef{Session: r.session, Grant: given.Grant}
	run.proof = s.session(r.session).secret.Proof()
	j.Lock, j.Runs = strings.Clone(lock), append(j.Runs, run)
	s.putJob(j)
}

// runOf returns a copy of the job that a grant runs, for editing, and the run's index. The job is
// nil if there is none.
func (s *State) runOf(id api.GrantID) (j *jobRecord, at int) {
	name, found := s.running[id]
	if !found {
		return nil, 0
	}
	j = s.editJob(name, s.job(name).owner)
	return j, slices.IndexFunc(j.Runs, func(r *runRecord) bool { return r.grant.Grant == id })
}

// reportRun ends the run of a grant that its client releases.
func (s *State) reportRun(id api.GrantID, c *api.Command) {
	if j, at := s.runOf(id); j != nil {
		s.endRun(j, at, c.Job.End, api.Stamp{Wall: c.Clock, At: s.now})
	}
}

// reportOwnRun ends a run of a session that its client closes, so that a client that runs one job
// needs no release.
func (s *State) reportOwnRun(ss *session, c *api.Command) {
	own := func(r *runRecord) bool { return r.Token == c.Job.Run && r.grant.Session == ss.id }
	if r := s.job(c.Job.Name).last(own); r != nil {
		s.reportRun(r.grant.Grant, c)
	}
}

// loseRun ends the run, if any, of a grant that ends without a report.
func (s *State) loseRun(id api.GrantID, why api.Status) {
	j, at := s.runOf(id)
	if j == nil {
		return
	}
	if why == api.StatusAbandoned { // its client never had the grant
		j.Runs = slices.Delete(j.Runs, at, at+1)
		s.putJob(j)
		return
	}
	started := j.Runs[at].Started
	end := api.RunEnd{Result: api.RunLost, Took: s.now.Sub(started.At)}
	if why == api.StatusForced {
		end.Result = api.RunForced
	}
	s.endRun(j, at, end, stampAt(started, s.now))
}

// endRun sets the result of a run, or replaces a lost one's.
func (s *State) endRun(j *jobRecord, at int, end api.RunEnd, now api.Stamp) {
	r := *j.Runs[at]
	wasRunning := r.Running()
	r.RunEnd = end
	r.grant = api.GrantRef{}
	r.Output = strings.Clone(end.Output)
	if r.Succeeded() {
		r.Output = ""
	}
	switch {
	case wasRunning && r.Succeeded():
		r.Ended, j.Failures = now, 0
	case wasRunning:
		r.Ended, j.Failures = now, j.Failures+1
	case r.Succeeded():
		later := slices.DeleteFunc(slices.Clone(j.Runs[at+1:]), func(r *runRecord) bool { return !r.Failed() })
		j.Failures = min(j.Failures, uint32(len(later)))
	}
	j.Runs[at] = &r
	j.Runs = j.retain()
	s.putJob(j)
}

// changeJob executes OpJob.
func (s *State) changeJob(c *api.Command) api.Result {
	name := strings.Clone(c.Job.Name)
	by := s.quotas.Identify(c.Identity)
	now := api.Stamp{Wall: c.Clock, At: s.now}
	old, r := s.job(name), api.Result{}
	switch action := c.Job.Action; {
	case action == api.JobNotStarted:
		r = s.failToStart(c, by)
	case action == api.JobExpect && c.Job.Expect > 0:
		r = s.monitor(name, by, now, func(j *jobRecord) { j.Expect = c.Job.Expect })
	case old == nil:
		r.Status = api.StatusNotHeld
	case action == api.JobExpect:
		j := s.editJob(name, by.Title())
		j.Every = 0
		j.Expect = 0
		j.Since = api.Stamp{}
		s.putJob(j)
	case action == api.JobForget:
		s.deleteJob(old)
	default:
		r = s.reportLate(s.editJob(name, old.owner), c.Job, now)
	}
	if r.Status == 0 {
		r.Status = api.StatusOK
	}
	return r
}

// reportLate executes JobEnded. The report can arrive before the run's session has expired.
func (s *State) reportLate(j *jobRecord, report *api.JobReport, now api.Stamp) api.Result {
	at := slices.IndexFunc(j.Runs, func(r *runRecord) bool { return r.Token == report.Run && r.Result >= api.RunForced })
	if at < 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	//fault:run-reported-by-any false
	if report.Proof == 0 || j.Runs[at].proof != report.Proof {
		return api.Result{Status: api.StatusNotHeld}
	}
	end := report.End
	if j.Runs[at].Result == api.RunForced && end.Result == api.RunInterrupted {
		end.Result = api.RunForced // the client cannot tell why it lost the lock
	}
	s.endRun(j, at, end, now)
	return api.Result{}
}

// failToStart executes JobNotStarted.
func (s *State) failToStart(c *api.Command, by *identity) api.Result {
	q, refusal := s.requestRun(c, by)
	if refusal.Status != 0 || s.mayRun(q) != 0 {
		return refusal
	}
	j := s.editJob(q.Name, by.Title())
	if r := j.last(func(r *runRecord) bool { return !r.Failed() }); r != nil &&
		s.now.Sub(r.Started.At) < tickWidth(c.MinHold) {
		return api.Result{}
	}
	j.Runs = append(j.Runs, q.newRun(s.now))
	s.endRun(j, len(j.Runs)-1, c.Job.End, q.asked)
	return api.Result{}
}
