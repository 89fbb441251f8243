package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// These cases are about ticks that must not run, and must not pass for a success either.

func jobAttempts(t *trial) {
	c, j := t.client(), t.job("report")
	j.Attempts = 2
	for range j.Attempts {
		c.finish(c.started(c.tick(j)), "the disk is full")
	}
	c.requireSkipped(c.tick(j), "its attempts are used up")
	t.requireRuns(j, job.Failed, job.Failed)
}

func jobArguments(t *trial) {
	c, j := t.client(), t.job("report")
	j.Argument = "acme"
	c.release(c.started(c.tick(j)))
	c.requireNotDue(j, "its slot has succeeded with the same argument")
	j.Argument = "globex"
	_, code := c.result(c.tick(j), "bad_tick")
	t.require(code != "", "a call with another argument is not an error")
}

func jobRejected(t *trial) {
	c := t.client()
	expression, zone := t.job("expression"), t.job("zone")
	expression.Schedule, zone.TZ = "at night", "Europe/Atlantis"
	for _, j := range []clientdriver.Job{expression, zone} {
		_, code := c.result(c.tick(j), "bad_tick")
		t.require(code != "", "%q in %s is not an error", j.Schedule, j.TZ)
		t.require(t.recorded(j).State == job.StateMisconfigured, "%q in %s has left no trace", j.Schedule, j.TZ)
	}
}

func jobDays(t *trial) {
	c, local := t.client(), t.slot().UTC().Add(jobZoneOffset)
	var otherWeekdays []string
	for i := 1; i < 7; i++ {
		otherWeekdays = append(otherWeekdays, fmt.Sprint((int(local.Weekday())+i)%7))
	}
	schedule := fmt.Sprintf("%d %d %d * %s", local.Minute(), local.Hour(), local.Day(), strings.Join(otherWeekdays, ","))
	either, both := t.job("either"), t.job("both")
	either.Schedule, either.Days = schedule, "either"
	both.Schedule, both.Days = schedule, "both"
	c.release(c.started(c.tick(either)))
	c.requireNotDue(both, "only one of its day fields matches")
}

func jobDeclared(t *trial) {
	c, j := t.client(), t.job("report")
	var declared, lacksOffset atomic.Bool
	c.net.intercept(func(m *message) bool {
		var sent struct {
			Name          string `json:"name"`
			OffsetSeconds int    `json:"offset_s"`
		}
		if m.isRequest && json.Unmarshal(m.fields()["job"], &sent) == nil && sent.Name == j.Name {
			declared.CompareAndSwap(false, m.Op == "declare")
			lacksOffset.CompareAndSwap(false, sent.OffsetSeconds != int(jobZoneOffset.Seconds()))
		}
		return true
	})
	c.release(c.started(c.tick(j)))
	t.require(!lacksOffset.Load(), "the job lacks the offset of %s", jobZone)
	t.poll("the job's declaration", declared.Load)
}

// briefJob returns a job whose window is about to end, and when it does.
func (t *trial) briefJob() (j clientdriver.Job, deadline time.Time) {
	j, deadline = t.job("report"), time.Now().Add(time.Second<<(t.attempt-1)).Truncate(time.Millisecond)
	j.WindowMillis = deadline.Sub(t.slot()).Milliseconds()
	return j, deadline
}

// warmClient returns a client that has started and connected, which must not use up a brief window.
func (t *trial) warmClient() *client {
	c := t.client()
	c.release(c.started(c.tick(t.job("first"))))
	return c
}

func jobWindow(t *trial) {
	c := t.warmClient()
	t.rivalAcquires(jobLock)
	j, deadline := t.briefJob()
	r, _ := c.result(c.tick(j))
	t.require(!r.OK, "TWO HOLDERS: the job runs while the rival holds its lock")
	waited := slices.ContainsFunc(t.recorded(j).Refusals, func(r job.Refusal) bool { return r.Verdict == job.TickDue })
	t.expect(waited, "the tick did not wait for the lock") // or it came after the deadline
	t.require(!r.NotDue, "the skipped slot is reported as not due")
	t.sleep(time.Until(deadline))
	c.requireSkipped(c.tick(j), "its window has ended without a success")
	t.requireRuns(j)
}

func jobStale(t *trial) {
	c, j := t.client(), t.job("report")
	slot := t.slot()
	c.net.intercept(func(m *message) bool {
		if m.isGrant() {
			m.set("tick", fmt.Sprintf(`{"verdict":"due","slot_ms":%d,"deadline_ms":%d,"next_ms":%d}`,
				slot.UnixMilli(), time.Now().Add(-time.Second).UnixMilli(), slot.Add(24*time.Hour).UnixMilli()))
		}
		return true
	})
	c.requireSkipped(c.tick(j), "its grant arrived after its deadline")
	t.awaitLock(jobLock, 0, 0)
	t.requireRuns(j, job.NotStarted)
}

func jobPaused(t *trial) {
	c := t.warmClient()
	g := t.rivalAcquires(jobLock)
	j, deadline := t.briefJob()
	call := c.tick(j)
	t.poll("the tick to wait", func() bool {
		t.assume(!closed(call.Done()), "the window ended before the tick was seen to wait")
		return t.inspect(jobLock).WaiterCount == 1
	})
	t.must(c.process.Pause())
	t.rivalReleases(g)
	t.assume(t.inspect(jobLock).HolderCount == 1, "the window ended before the lock was free")
	t.sleep(time.Until(deadline))
	t.must(c.process.Resume())
	c.requireSkipped(call, "the client was paused until after its deadline")
	t.awaitLock(jobLock, 0, 0)
	t.requireRuns(j, job.NotStarted)
}
