package jobs

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A Request is the run that an acquire starts when it is granted. It is immutable.
type Request struct {
	name string
	api.Origin
	api.RunTerms
	slot     api.Slot // zero unless it is a tick
	force    bool     // see api.Tick
	catchUp  bool     // see api.Tick
	attempts uint8    // see api.Tick
	asked    api.Stamp
}

// Name returns the job's name.
func (q *Request) Name() string { return q.name }

// Slot returns a tick's slot, which is zero for other requests.
func (q *Request) Slot() api.Slot { return q.slot }

// IsScheduled reports whether the request is a tick. q can be nil.
func (q *Request) IsScheduled() bool { return q != nil && q.slot.At != 0 }

// isRoutine reports whether a tick is certainly a scheduler's. Others replace no schedule.
func (q *Request) isRoutine() bool { return !q.Manual && !q.force && !q.catchUp }

// NewRequest returns the run that a command asks for.
func (t *Table) NewRequest(c *api.Command) *Request {
	q := &Request{
		name: strings.Clone(c.Job.Name), Origin: cloneOrigin(c.Job.Origin), RunTerms: c.Job.RunTerms,
		asked: api.Stamp{Wall: c.Clock, At: t.machine.Now()},
	}
	if tick := c.Job.Tick; tick != nil {
		q.slot, q.attempts = tick.Slot, tick.Attempts
		q.force, q.catchUp = tick.Force, tick.CatchUp
	}
	return q
}

// monitor gives a job a schedule, an expectation or an alarm, within the identity's quota.
func (t *Table) monitor(name string, by *quota.Identity, now api.Stamp, set func(*Job)) api.Result {
	j := t.edit(name, by.Title())
	if !j.isMonitored() {
		if excess, fits := t.quotas.Check(by, quota.Jobs, 1); !fits {
			allowed := api.Allowance{Identity: excess.Identity, Allowed: uint32(excess.Allowed)}
			return api.OverQuota(api.LimitJobs, uint64(excess.Used), allowed)
		}
		j.Since = now
	}
	set(j)
	t.put(j)
	return api.Result{}
}

func (j *Job) newRun(q *Request, now api.Instant) *Run {
	r := &Run{Run: api.Run{
		Origin: q.Origin, RunEnd: api.RunEnd{Result: api.RunRunning}, RunTerms: q.RunTerms, Slot: q.slot,
		Force: q.force, Started: stampAt(q.asked, now),
	}}
	r.HistoryOnly = q.HistoryOnly && j.Expect == 0
	return r
}

// A Grant is what a run is recorded with.
type Grant struct {
	api.GrantRef // with its session's proof
	Token        api.Token
	Lock         string // its first name
}

// Start records the run of a request that was just granted, and charges it to an identity.
func (t *Table) Start(q *Request, by *quota.Identity, g Grant) {
	j := t.edit(q.name, by.Title())
	if !t.hasRoomForRun(j, q, by) {
		return
	}
	run := j.newRun(q, t.machine.Now())
	run.Token, run.Grant = g.Token, api.GrantRef{Session: g.Session, Grant: g.Grant}
	run.Proof = credential.Of(g.Proof)
	j.Lock, j.Runs = strings.Clone(g.Lock), append(j.Runs, run)
	t.put(j)
}

// hasRoomForRun reports whether a job can record a request's run. A monitored job always has room
// for the one that its deadline depends on.
func (t *Table) hasRoomForRun(j *Job, q *Request, by *quota.Identity) bool {
	if j.isMonitored() && (q.IsScheduled() || j.running() == 0) {
		return true
	}
	_, fits := t.quotas.Check(by, quota.Runs, 1)
	return fits && (q.IsScheduled() || j.running() < RunningMax)
}

// dropExcessRuns applies the quota to the runs of a job that is no longer monitored, and is not in
// the table. Otherwise a client could move one deadline from job to job, and use up everyone's
// room.
func (t *Table) dropExcessRuns(j *Job) {
	if _, fits := t.quotas.Check(t.quotas.Identify(j.owner), quota.Runs, j.running()); !fits {
		j.Runs = slices.DeleteFunc(j.Runs, (*Run).Running)
	}
}

// runOf returns a copy of the job that a grant runs, for editing, and the run's index. The job is
// nil if there is none.
func (t *Table) runOf(id api.GrantID) (j *Job, at int) {
	name, found := t.running[id]
	if !found {
		return nil, 0
	}
	j = t.edit(name, t.job(name).owner)
	return j, slices.IndexFunc(j.Runs, func(r *Run) bool { return r.Grant.Grant == id })
}

// Report ends the run of a grant that its client releases.
func (t *Table) Report(id api.GrantID, c *api.Command) {
	if j, at := t.runOf(id); j != nil {
		t.endRun(j, at, c.Job.End, api.Stamp{Wall: c.Clock, At: t.machine.Now()})
	}
}

// ReportAtClose ends a run of a session that its client closes, so that a client that runs one job
// needs no release. The close succeeds even if the grant was revoked, so the report is a late one.
// proof is the session's.
func (t *Table) ReportAtClose(c *api.Command, proof uint64) {
	if j := t.job(c.Job.Name); j != nil {
		report := *c.Job
		report.Proof = proof
		t.reportLate(t.edit(j.Name, j.owner), &report, api.Stamp{Wall: c.Clock, At: t.machine.Now()})
	}
}

// Lose ends the run, if any, of a grant that ends without a report.
func (t *Table) Lose(id api.GrantID, why api.Status) {
	j, at := t.runOf(id)
	if j == nil {
		return
	}
	if why == api.StatusAbandoned { // its client never had the grant
		j.Runs = slices.Delete(j.Runs, at, at+1)
		t.put(j)
		return
	}
	started := j.Runs[at].Started
	end := api.RunEnd{Result: api.RunLost, Took: t.machine.Now().Sub(started.At)}
	if why == api.StatusForced {
		end.Result = api.RunForced
	}
	t.endRun(j, at, end, stampAt(started, t.machine.Now()))
}

// endRun sets the result of a run, or replaces a lost one's.
func (t *Table) endRun(j *Job, at int, end api.RunEnd, now api.Stamp) {
	r := *j.Runs[at]
	wasRunning := r.Running()
	r.RunEnd = end
	r.Grant = api.GrantRef{}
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
		failed := slices.DeleteFunc(slices.Clone(later), func(r *Run) bool { return !r.isJudgedFailure() })
		j.Failures = min(j.Failures, uint32(len(failed)))
	case !wasRunning && !r.Failed() && j.Failures > 0 && !slices.ContainsFunc(later, (*Run).isJudgedSuccess):
		j.Failures-- // it was counted when it was lost
	}
	j.Runs[at] = &r
	j.Runs = j.retain()
	t.put(j)
}

// Change executes OpJob. After JobForget, the caller must end the job's waiting ticks, which
// would create it again.
func (t *Table) Change(c *api.Command) api.Result {
	name := strings.Clone(c.Job.Name)
	by := t.quotas.Identify(c.Identity)
	now := api.Stamp{Wall: c.Clock, At: t.machine.Now()}
	old, r := t.job(name), api.Result{}
	switch action := c.Job.Action; {
	case action == api.JobNotStarted:
		r = t.failToStart(c, by)
	case action == api.JobSchedule:
		r = t.setSchedule(c, by)
	case action == api.JobDeclare:
		r = t.declare(c, by)
	case action == api.JobExpect && c.Job.Expect > 0:
		r = t.monitor(name, by, now, func(j *Job) { j.Expect = c.Job.Expect })
	case old == nil:
		r.Status = api.StatusNotHeld
	case action == api.JobExpect:
		j := t.edit(name, by.Title())
		j.Expect = 0
		t.put(j)
	case action == api.JobForget:
		t.delete(old)
	default:
		r = t.reportLate(t.edit(name, old.owner), c.Job, now)
	}
	if r.Status == 0 {
		r.Status = api.StatusOK
	}
	return r
}

// reportLate executes JobEnded. The report can arrive before the run's session has expired.
func (t *Table) reportLate(j *Job, report *api.JobReport, now api.Stamp) api.Result {
	at := slices.IndexFunc(j.Runs, func(r *Run) bool {
		// A program that exits reports a stop, and its work can still finish before the process
		// ends.
		finishes := r.Result == api.RunStopped && report.End.Result == api.RunOK
		return r.Token == report.Run && (r.Running() || r.Result == api.RunLost || r.Result == api.RunForced || finishes)
	})
	if at < 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	//fault:run-reported-by-any false
	if report.Proof == 0 || !j.Runs[at].Proof.Accepts(report.Proof) {
		return api.Result{Status: api.StatusNotHeld}
	}
	end := report.End
	if j.Runs[at].Result == api.RunForced && end.Result == api.RunInterrupted {
		end.Result = api.RunForced // the client cannot tell why it lost the lock
	}
	t.endRun(j, at, end, now)
	return api.Result{}
}

// failToStart executes JobNotStarted.
func (t *Table) failToStart(c *api.Command, by *quota.Identity) api.Result {
	q := t.NewRequest(c)
	if c.Job.Tick != nil {
		if refusal := t.CheckTick(q, c, by); refusal.Status != 0 {
			return refusal
		}
	} else if r := t.job(q.name).last(func(r *Run) bool { return !r.Failed() }); r != nil &&
		t.machine.Now().Sub(r.Started.At) < api.TickSkewMax {
		return api.Result{Status: api.StatusNotDue}
	}
	j := t.edit(q.name, by.Title())
	j.Runs = append(j.Runs, j.newRun(q, t.machine.Now()))
	t.endRun(j, len(j.Runs)-1, c.Job.End, q.asked)
	return api.Result{}
}
