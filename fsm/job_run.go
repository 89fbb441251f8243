package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A runRequest is the run that an acquire starts when it is granted. It is immutable.
type runRequest struct {
	name string
	api.Origin
	api.RunTerms
	slot     api.Slot // zero unless it is a tick
	force    bool     // see api.Tick
	catchUp  bool     // see api.Tick
	attempts uint8    // see api.Tick
	asked    api.Stamp
}

// isScheduled reports whether the request is a tick. q can be nil.
func (q *runRequest) isScheduled() bool { return q != nil && q.slot.At != 0 }

// isRoutine reports whether a tick is certainly a scheduler's. Others replace no schedule.
func (q *runRequest) isRoutine() bool { return !q.Manual && !q.force && !q.catchUp }

// requestRun returns the run that a command asks for.
func (s *State) requestRun(c *api.Command) *runRequest {
	q := &runRequest{
		name: strings.Clone(c.Job.Name), Origin: cloneOrigin(c.Job.Origin), RunTerms: c.Job.RunTerms,
		asked: api.Stamp{Wall: c.Clock, At: s.now},
	}
	if t := c.Job.Tick; t != nil {
		q.slot, q.attempts = t.Slot, t.Attempts
		q.force, q.catchUp = t.Force, t.CatchUp
	}
	return q
}

// monitor gives a job a schedule, an expectation or an alarm, within the identity's quota.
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

func (j *jobRecord) newRun(q *runRequest, now api.Instant) *runRecord {
	r := &runRecord{Run: api.Run{
		Origin: q.Origin, RunEnd: api.RunEnd{Result: api.RunRunning}, RunTerms: q.RunTerms, Slot: q.slot,
		Force: q.force, Started: stampAt(q.asked, now),
	}}
	r.HistoryOnly = q.HistoryOnly && j.Expect == 0
	return r
}

// startRun records the run of a request that was just granted.
func (s *State) startRun(r *request, lock string, given *api.Result) {
	j := s.editJob(r.run.name, r.identity.Title())
	if !s.hasRoomForRun(j, r) {
		return
	}
	run := j.newRun(r.run, s.now)
	run.Token, run.grant = given.Token, api.GrantRef{Session: r.session, Grant: given.Grant}
	run.proof.value = s.session(r.session).secret.Proof()
	j.Lock, j.Runs = strings.Clone(lock), append(j.Runs, run)
	s.putJob(j)
}

// hasRoomForRun reports whether a job can record a request's run. A monitored job always has room
// for the one that its deadline depends on.
func (s *State) hasRoomForRun(j *jobRecord, r *request) bool {
	if j.isMonitored() && (r.run.isScheduled() || j.running() == 0) {
		return true
	}
	_, fits := s.quotas.Check(r.identity, quota.Runs, 1)
	return fits && (r.run.isScheduled() || j.running() < JobRunningMax)
}

// dropExcessRuns applies the quota to the runs of a job that is no longer monitored, and is not in
// the table. Otherwise a client could move one deadline from job to job, and use up everyone's
// room.
func (s *State) dropExcessRuns(j *jobRecord) {
	if _, fits := s.quotas.Check(s.quotas.Identify(j.owner), quota.Runs, j.running()); !fits {
		j.Runs = slices.DeleteFunc(j.Runs, (*runRecord).Running)
	}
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
// needs no release. The close succeeds even if the grant was revoked, so the report is a late one.
func (s *State) reportOwnRun(ss *session, c *api.Command) {
	if j := s.job(c.Job.Name); j != nil {
		report := *c.Job
		report.Proof = ss.secret.Proof()
		s.reportLate(s.editJob(j.Name, j.owner), &report, api.Stamp{Wall: c.Clock, At: s.now})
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
	r.Output = ""
	if r.Failed() {
		r.Output = strings.Clone(end.Output)
	}
	if r.isScheduled() {
		r.Result = j.recordSlot(&r.Run, wasRunning)
	}
	if wasRunning {
		r.Ended = now
	}
	switch later := j.Runs[at+1:]; {
	case r.HistoryOnly:
	case wasRunning && r.Succeeded():
		j.Failures = 0
	case wasRunning && r.Failed():
		j.Failures++
	case r.Succeeded():
		failed := slices.DeleteFunc(slices.Clone(later), func(r *runRecord) bool { return !r.isJudgedFailure() })
		j.Failures = min(j.Failures, uint32(len(failed)))
	case !wasRunning && !r.Failed() && j.Failures > 0 && !slices.ContainsFunc(later, (*runRecord).isJudgedSuccess):
		j.Failures-- // it was counted when it was lost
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
	case action == api.JobSchedule:
		r = s.setSchedule(c, by)
	case action == api.JobDeclare:
		r = s.declare(c, by)
	case action == api.JobExpect && c.Job.Expect > 0:
		r = s.monitor(name, by, now, func(j *jobRecord) { j.Expect = c.Job.Expect })
	case old == nil:
		r.Status = api.StatusNotHeld
	case action == api.JobExpect:
		j := s.editJob(name, by.Title())
		j.Expect = 0
		s.putJob(j)
	case action == api.JobForget:
		s.forgetJob(old)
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
	at := slices.IndexFunc(j.Runs, func(r *runRecord) bool {
		// A program that exits reports a stop, and its work can still finish before the process
		// ends.
		finishes := r.Result == api.RunStopped && report.End.Result == api.RunOK
		return r.Token == report.Run && (r.Running() || r.Result == api.RunLost || r.Result == api.RunForced || finishes)
	})
	if at < 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	//fault:run-reported-by-any false
	if report.Proof == 0 || !j.Runs[at].proof.accepts(report.Proof) {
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
	q := s.requestRun(c)
	if c.Job.Tick != nil {
		if refusal := s.checkTick(q, c, by); refusal.Status != 0 {
			return refusal
		}
	} else if r := s.job(q.name).last(func(r *runRecord) bool { return !r.Failed() }); r != nil &&
		s.now.Sub(r.Started.At) < api.TickSkewMax {
		return api.Result{Status: api.StatusNotDue}
	}
	j := s.editJob(q.name, by.Title())
	j.Runs = append(j.Runs, j.newRun(q, s.now))
	s.endRun(j, len(j.Runs)-1, c.Job.End, q.asked)
	return api.Result{}
}
