package conformance

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func jobCases() []testCase {
	jobs := []string{"jobs"}
	return []testCase{
		{name: "job-expired", run: jobExpired, ttl: time.Second, needs: jobs,
			rule: "Jobs: a run that outlasts its session is reported in a new one, with the old secret"},
		{name: "job-window", run: jobWindow, needs: jobs,
			rule: "Jobs: a slot whose window ends while it waits is an error, and so are later ticks"},
		{name: "job-once", run: jobOnce, needs: jobs, fake: true,
			rule: "Jobs: a slot runs once, unless a tick is forced"},
		{name: "job-failure", run: jobFailure, needs: jobs, fake: true,
			rule: "Jobs: a failure is recorded with its output, and the next tick retries the slot"},
		{name: "job-stopped", run: jobStopped, needs: jobs,
			rule: "Jobs: a run that gives up on request is recorded as stopped, and its slot stays due"},
		{name: "job-waits", run: jobWaits, needs: jobs, fake: true,
			rule: "Jobs: one due tick waits while another job holds the lock"},
		{name: "job-attempts", run: jobAttempts, needs: jobs, fake: true,
			rule: "Jobs: a slot that has used up its attempts is an error"},
		{name: "job-arguments", run: jobArguments, needs: []string{"jobs", "job_arguments"}, fake: true,
			rule: "Jobs: a call with other arguments is an error, and not a tick that has nothing to do"},
		{name: "job-rejected", run: jobRejected, needs: jobs,
			rule: "Jobs: an invalid schedule or zone is sent, so that it is an error and leaves a trace"},
		{name: "job-days", run: jobDays, needs: jobs,
			rule: "Jobs: days says whether either or both day fields must match"},
		{name: "job-declared", run: jobDeclared, needs: jobs,
			rule: "Jobs: a scheduled job is declared, and each tick has its zone's offset"},
		{name: "job-lost-response", run: jobLostResponse, needs: jobs,
			rule: "Jobs: a tick and its release are sent again unchanged, so they make one run"},
		{name: "job-revoked", run: jobRevoked, needs: jobs, fake: true,
			rule: "Jobs: a run whose grant was lost is reported late"},
		{name: "job-release-fails", run: jobReleaseFails, needs: jobs,
			rule: "Jobs: a run is reported late if its release gets not_held, or its session ends first"},
		{name: "job-stale", run: jobStale, needs: jobs,
			rule: "Jobs: a grant that arrives after its slot's deadline starts no run"},
		{name: "job-paused", run: jobPaused, needs: jobs,
			rule: "Jobs: a tick that was granted during a pause checks its slot's deadline afterwards"},
		{name: "job-closed", run: jobClosed, needs: jobs,
			rule: "Jobs: closing the client waits for a result that is still being reported"},
		{name: "job-outlasts-close", run: jobOutlastsClose, ttl: 2 * time.Second, needs: jobs,
			rule: "Jobs: a closed client keeps its locks until its last run has reported"},
		{name: "job-close-ends-waits", run: jobCloseEndsWaits, needs: jobs,
			rule: "Jobs: closing a client fails its waiting acquires immediately, even while a job runs"},
	}
}

func jobOnce(t *trial) {
	first, second := t.client(), t.client()
	j := t.job("report")
	call := first.tick(j)
	g := first.started(call)
	r, _ := first.result(call)
	t.require(r.SlotMillis == t.slot().UnixMilli() || t.fake != nil,
		"the slot is %d instead of %d", r.SlotMillis, t.slot().UnixMilli())
	t.require(first.valid(g) && t.rivalTries(jobLock) == nil, "the job runs without its lock")
	first.requireNotDue(j, "the same client runs its slot")
	second.requireNotDue(j, "another client runs its slot")
	first.release(g)
	t.requireRuns(j, job.OK)
	second.requireNotDue(j, "its slot has succeeded")

	j.Force = true
	second.release(second.started(second.tick(j)))
	t.requireRuns(j, job.OK, job.Repeated)
	t.awaitLock(jobLock, 0, 0)
}

func jobFailure(t *trial) {
	const text = "the disk is full: 锁🔒"
	c, j := t.client(), t.job("report")
	c.finish(c.started(c.tick(j)), text)
	c.finish(c.started(c.tick(j)), strings.Repeat(text, 500)) // more than a node keeps
	for _, r := range t.requireRuns(j, job.Failed, job.Failed) {
		t.require(strings.Contains(r.Output, text), "the output %.200q lacks the error", r.Output)
	}
	c.release(c.started(c.tick(j)))
	c.requireNotDue(j, "its retry has succeeded")
}

func jobStopped(t *trial) {
	c, j := t.client(), t.job("report")
	c.ask(clientdriver.Request{Op: "release", Grant: c.started(c.tick(j)).ID, Fail: "shutting down", Stop: true})
	t.requireRuns(j, job.Stopped)
	c.release(c.started(c.tick(j)))
}

func jobWaits(t *trial) {
	c := t.client()
	nightly, weekly := t.job("nightly"), t.job("weekly")
	g := c.started(c.tick(nightly))
	waiting := c.tick(weekly)
	t.poll("the second job to wait", func() bool {
		t.require(!closed(waiting.Done()), "tick %d did not wait for the other job", waiting.ID)
		return t.inspect(jobLock).WaiterCount == 1
	})
	c.requireNotDue(weekly, "another tick waits to run its slot")
	c.release(g)
	c.release(c.started(waiting))
	t.requireRuns(nightly, job.OK)
	t.requireRuns(weekly, job.OK)
}

func jobLostResponse(t *trial) {
	c, j := t.client(), t.job("report")
	cut := c.net.cutAt((*message).isGrant)
	g := c.started(c.tick(j))
	t.await(cut.sprung, "the response to the tick")
	cut = c.net.cutAtResponse("release")
	c.release(g)
	t.await(cut.sprung, "the response to the release")
	t.requireRuns(j, job.OK)
}

// requireLateSuccess lets the function of a lost grant return.
func (c *client) requireLateSuccess(j clientdriver.Job, g *clientdriver.Grant) {
	c.t.require(!c.finish(g, ""), "the job does not report that grant %d was lost", g.ID)
	c.t.requireRuns(j, job.OK)
	c.requireNotDue(j, "its slot has succeeded")
}

func jobRevoked(t *trial) {
	c, j := t.client(), t.job("report")
	g := c.started(c.tick(j))
	t.forceRelease(jobLock)
	c.awaitLoss(g)
	c.requireLateSuccess(j, g)
}

func jobExpired(t *trial) {
	c, j := t.client(), t.job("report")
	g := c.started(c.tick(j))
	c.net.setAll(dead)
	t.rivalReleases(t.rivalAcquires(jobLock))
	t.requireRuns(j, job.Lost)
	c.requireLost(g)
	c.net.heal()
	c.requireLateSuccess(j, g)
}

// jobReleaseFails ends two grants that the client considers valid when it sends their releases.
func jobReleaseFails(t *trial) {
	c := t.client()
	revoked, ended := t.job("revoked"), t.job("ended")
	g := c.started(c.tick(revoked))
	c.net.intercept(func(m *message) bool { return m.Event != "lost" })
	t.forceRelease(jobLock)
	c.requireLateSuccess(revoked, g)

	g = c.started(c.tick(ended))
	c.net.intercept(func(m *message) bool {
		if m.Op == "release" {
			m.conn.reply(`{"event":"ended","status":"expired","error":"the session has expired"}`)
		}
		return m.Op != "release" && m.Event != "lost"
	})
	t.forceRelease(jobLock)
	c.finish(g, "")
	t.requireRuns(ended, job.OK)
}

// jobClosed ends the session at the release, so that the result needs a new one.
func jobClosed(t *trial) {
	c, j := t.client(), t.job("report")
	g := c.started(c.tick(j))
	reopens, closing := newTrap(), make(chan struct{})
	c.net.intercept(func(m *message) bool {
		switch m.Op {
		case "release":
			m.conn.reply(`{"event":"ended","status":"expired","error":"the session has expired"}`)
			return false
		case "open":
			reopens.catch(m)
			select {
			case <-closing:
			case <-t.ctx.Done():
			}
		}
		return true
	})
	c.send(clientdriver.Request{Op: "release", Grant: g.ID})
	t.await(reopens.sprung, "a new session for the report")
	call := c.send(clientdriver.Request{Op: "close"})
	t.sleep(100 * time.Millisecond) // a client that does not wait can respond meanwhile
	t.expect(!closed(call.Done()), "the client has closed before its result was recorded")
	close(closing)
	c.result(call)
	t.requireRuns(j, job.OK)
}

func jobCloseEndsWaits(t *trial) {
	c := t.client()
	t.rivalAcquires("awaited")
	run, waiting := c.started(c.tick(t.job("report"))), c.wait("awaited")
	t.awaitLock("awaited", 1, 1)
	c.send(clientdriver.Request{Op: "close"})
	c.requireClosed(waiting)
	t.awaitLock("awaited", 1, 0)
	c.release(run)
}

func jobOutlastsClose(t *trial) {
	c, j := t.client(), t.job("report")
	run, other := c.started(c.tick(j)), c.acquire("other")
	closing := c.send(clientdriver.Request{Op: "close"})
	c.keeps(run, "its job still runs")
	t.expect(t.rivalTries(jobLock) == nil, "the job runs without its lock")
	t.expect(c.valid(other) && t.rivalTries("other") == nil, "grant %d has ended, although the job might use it", other.ID)
	c.release(run)
	c.result(closing)
	t.awaitLock(jobLock, 0, 0)
	t.awaitLock("other", 0, 0)
	t.requireRuns(j, job.OK)
}
