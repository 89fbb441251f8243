package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/harness/clientdriver"
	"github.com/lockd-io/lockd/lockapi/job"
)

func jobCases() []testCase {
	jobs := []string{"jobs"}
	return []testCase{
		{name: "job-expired", run: jobExpired, ttl: time.Second, needs: jobs,
			rule: "Jobs: a run that outlasts its session is reported in a new one, with the old secret"},
		{name: "job-window", run: jobWindow, needs: jobs,
			rule: "Jobs: a slot whose window ends while it waits is an error, and later ticks are not due"},
		{name: "job-once", run: jobOnce, needs: jobs, fake: true,
			rule: "Jobs: a slot runs once, unless a tick is forced"},
		{name: "job-failure", run: jobFailure, needs: jobs, fake: true,
			rule: "Jobs: a failure is recorded with its output, and the next tick retries the slot"},
		{name: "job-waits", run: jobWaits, needs: jobs, fake: true,
			rule: "Jobs: one due tick waits while another job holds the lock"},
		{name: "job-conflict", run: jobConflict, needs: jobs, fake: true,
			rule: "Jobs: a second schedule is an error that names both, unless it replaces the first"},
		{name: "job-lost-response", run: jobLostResponse, needs: jobs,
			rule: "Jobs: a tick and its release are sent again unchanged, so they make one run"},
		{name: "job-revoked", run: jobRevoked, needs: jobs, fake: true,
			rule: "Jobs: a run whose grant was lost is reported late"},
		{name: "job-release-fails", run: jobReleaseFails, needs: jobs,
			rule: "Jobs: a run is reported late if its release gets not_held, or its session ends first"},
		{name: "job-stale", run: jobStale, needs: jobs,
			rule: "Jobs: a grant that arrives long after its slot's deadline starts no run"},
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

func jobWindow(t *trial) {
	c, j := t.client(), t.job("report")
	c.acquire("connected")
	t.rivalAcquires(jobLock)
	deadline := time.Now().Add(time.Second << (t.attempt - 1))
	j.WithinMillis = deadline.Sub(t.slot()).Milliseconds()
	timeout := newTrap()
	c.net.intercept(func(m *message) bool {
		if m.Status == "timeout" {
			timeout.catch(m)
		}
		return true
	})
	r, _ := c.result(c.tick(j))
	t.require(!r.OK, "TWO HOLDERS: the job runs while the rival holds its lock")
	t.expect(closed(timeout.sprung), "the tick did not wait for the lock") // or it came after the deadline
	t.require(!r.NotDue, "the skipped slot is reported as not due")
	t.sleep(time.Until(deadline))
	c.requireNotDue(j, "its window has ended")
	t.requireRuns(j)
}

func jobConflict(t *trial) {
	c, before := t.client(), t.job("report")
	c.finish(c.started(c.tick(before)), "a fake's only slot must stay due")
	after := before
	after.Schedule = dailyAt(t.slot().Add(time.Minute))
	call := c.tick(after)
	_, code := c.result(call, "bad_tick")
	t.require(code != "", "a second schedule is not an error")
	_, err := call.Wait(t.ctx)
	t.require(strings.Contains(err.Error(), before.Schedule) && strings.Contains(err.Error(), after.Schedule),
		"the error does not name both schedules: %v", err)

	after.Replaces = before.Schedule
	c.release(c.started(c.tick(after)))
	_, code = c.result(c.tick(before), "bad_tick")
	t.require(code != "", "the replaced schedule is not an error")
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

func jobStale(t *trial) {
	c, j := t.client(), t.job("report")
	slot := t.slot()
	c.net.intercept(func(m *message) bool {
		if m.isGrant() {
			m.set("tick", fmt.Sprintf(`{"verdict":"due","slot_ms":%d,"deadline_ms":%d,"next_ms":%d}`,
				slot.UnixMilli(), slot.Add(time.Minute).UnixMilli(), slot.Add(24*time.Hour).UnixMilli()))
		}
		return true
	})
	r, _ := c.result(c.tick(j))
	t.require(!r.OK, "the job started an hour after its deadline")
	t.require(!r.NotDue, "the skipped slot is reported as not due")
	t.awaitLock(jobLock, 0, 0)
	t.requireRuns(j, job.NotStarted)
}
