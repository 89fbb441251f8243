package conformance

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// jobLock is the lock of all of a trial's jobs.
	jobLock = "lock"
	// jobZone has no daylight saving time, and is not the default on most hosts.
	jobZone       = "Asia/Tokyo"
	jobZoneOffset = 9 * time.Hour
)

// slot is an hour before the trial. So at any time of day, a daily job's default window stays open
// for two more hours.
func (t *trial) slot() time.Time { return t.began.Add(-time.Hour).Truncate(time.Minute) }

func dailyAt(slot time.Time) string {
	local := slot.UTC().Add(jobZoneOffset)
	return fmt.Sprintf("%d %d * * *", local.Minute(), local.Hour())
}

// job returns a job whose slot is due.
func (t *trial) job(name string) clientdriver.Job {
	t.jobs = append(t.jobs, t.prefix+name)
	return clientdriver.Job{Name: t.prefix + name, Schedule: dailyAt(t.slot()), TZ: jobZone}
}

func (c *client) tick(j clientdriver.Job) *clientdriver.Call {
	r := request(clientdriver.Forever, jobLock)
	r.Job = &j
	return c.begin(r)
}

// started returns the grant of a tick that must start its function.
func (c *client) started(call *clientdriver.Call) *clientdriver.Grant {
	r, _ := c.result(call)
	c.t.require(!r.NotDue, "tick %d is reported as not due, but had to run", call.ID)
	return c.granted(call)
}

func (c *client) requireNotDue(j clientdriver.Job, because string) {
	r, _ := c.result(c.tick(j))
	c.t.require(r.NotDue && !r.OK, "tick %d is not reported as not due, although %s", r.ID, because)
}

// requireSkipped checks a tick that must neither run nor pass for a success.
func (c *client) requireSkipped(call *clientdriver.Call, because string) {
	r, _ := c.result(call)
	c.t.require(!r.OK, "tick %d has started its job, although %s", call.ID, because)
	c.t.require(!r.NotDue, "tick %d is not an error, although %s", call.ID, because)
}

// finish makes a job's function raise the failure, or return if that is "". It reports whether the
// client considers the lock to have been held throughout.
func (c *client) finish(g *clientdriver.Grant, failure string) bool {
	return c.ask(clientdriver.Request{Op: "release", Grant: g.ID, Fail: failure}).OK
}

// recorded reads a job from the cluster.
func (t *trial) recorded(j clientdriver.Job) *job.Info {
	ctx, cancel := t.step()
	defer cancel()
	recorded, err := t.real.client.InspectJob(ctx, j.Name)
	t.must(err)
	return &recorded
}

// requireRuns checks the results of a job's runs, and returns the runs, oldest first. It does
// nothing for a fake, whose driver does not expose them.
func (t *trial) requireRuns(j clientdriver.Job, want ...job.Result) []job.Run {
	if t.fake != nil {
		return nil
	}
	recorded := t.recorded(j)
	slices.Reverse(recorded.Runs)
	var got []job.Result
	for _, r := range recorded.Runs {
		got = append(got, r.Result)
	}
	// A client waits only for a limited time until its report is confirmed.
	t.expect(slices.Equal(got, want), "the runs are recorded as %v instead of %v", got, want)
	return recorded.Runs
}
