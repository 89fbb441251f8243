package alert

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A site has jobs, and an alert that checks them once a minute.
type site struct {
	t      *testing.T
	client *lockapi.Client
	flags  alertFlags
}

// newSite has one job, "a", which is well. The first message has been sent.
func newSite(t *testing.T) *site {
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(context.Background()) })
	flags := alertFlags{name: "alerts/ops", args: []string{"mail"}, failures: 1, repeat: 24 * time.Hour}
	s := &site{t: t, client: client, flags: flags}
	s.succeed("a")
	require.Contains(t, s.check(), "no record of an earlier message")
	return s
}

func (s *site) succeed(name string) { s.runJob(name, nil) }

func (s *site) fail(name string) { s.runJob(name, errors.New("disk full")) }

func (s *site) runJob(name string, result error) {
	ran, _ := s.client.Job(name, job.Spec{}).Tick(s.t.Context(), func(context.Context, lockapi.Token) error {
		return result
	})
	require.True(s.t, ran)
}

// check returns the message of the next check, or "".
func (s *site) check() string { return s.checkWith(nil) }

// checkWith is check with a command that returns this result.
func (s *site) checkWith(result error) (message string) {
	grant, err := s.client.Mutex(s.flags.name).Acquire(s.t.Context())
	require.NoError(s.t, err)
	s.age(grant, time.Minute)
	err = s.flags.check(s.t.Context(), s.client, grant, func(r *jobsReport) error {
		message = r.Text
		return result
	})
	require.ErrorIs(s.t, err, result)
	require.NoError(s.t, grant.Release(s.t.Context()))
	return message
}

// age changes the record as if this much time had passed.
func (s *site) age(grant *lockapi.Grant, d time.Duration) {
	stored, err := s.client.Load(s.t.Context(), s.flags.name)
	require.NoError(s.t, err)
	r, _ := parseRecord(stored.Value)
	earlier := func(unix int64) int64 { return max(0, unix-int64(d.Seconds())) }
	r.Sent = earlier(r.Sent)
	for name, since := range r.Watched {
		r.Watched[name] = earlier(since)
	}
	require.NoError(s.t, grant.Store(s.t.Context(), r.value()))
}

// awaitRecovery requires silence until the jobs have been well for long enough.
func (s *site) awaitRecovery() {
	for range recoveryDelay / time.Minute {
		require.Empty(s.t, s.check())
	}
}

func TestFlappingJobIsReportedOnce(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	assert.Contains(t, s.check(), "- a: failed")
	for range 10 {
		s.succeed("a")
		assert.Empty(t, s.check())
		s.fail("a")
		assert.Empty(t, s.check())
	}
	s.succeed("a")
	s.awaitRecovery()
	assert.Equal(t, "No job needs attention (1 checked).", s.check())
	assert.Empty(t, s.check())
}

// A problem with another cause is followed by fewer failures than --failures.
func TestToleratedFailureIsNoRecovery(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	s.check()
	s.flags.failures = 3
	s.awaitRecovery()
	require.Empty(t, s.check())

	s.succeed("a")
	require.Empty(t, s.check())
	s.fail("a") // after a success, it is tolerated again
	for range recoveryDelay/time.Minute - 1 {
		require.Empty(t, s.check())
	}
	assert.Contains(t, s.check(), "No job needs attention")
}

func TestRetryOfAStoppedRunIsNoRecovery(t *testing.T) {
	slot := time.Now()
	j := job.Info{Name: "a", Judged: true, Now: slot, State: job.StateRunning, Runs: []job.Run{
		{End: job.End{Result: job.Running}, Slot: slot},
		{End: job.End{Result: job.Stopped}, Slot: slot},
	}}
	assert.True(t, reportAfter(t, record{}, j).OK, "it was retried before any check")

	last := record{Watched: map[string]int64{hash("a"): 0}}
	last = last.afterCheck(reportAfter(t, last, j))
	j.Now = j.Now.Add(time.Hour)
	assert.False(t, reportAfter(t, last, j).OK)

	j.Runs[0].Result = job.OK
	last = last.afterCheck(reportAfter(t, last, j))
	j.Now = j.Now.Add(recoveryDelay)
	assert.True(t, reportAfter(t, last, j).OK)
}

// While a new crontab is being rolled out.
func TestHostsWithDifferentFlags(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	assert.Contains(t, s.check(), "- a: failed")
	for range 10 {
		for _, s.flags.failures = range []int{3, 1} {
			assert.Empty(t, s.check())
		}
	}
}

// No message calls a job well before it has recovered, so its next failure is no news.
func TestJobsThatFailInTurn(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	s.check()
	s.succeed("a")
	s.fail("b")
	assert.Regexp(t, `^2 jobs need attention.*\n- b: failed.*\n- a: unstable: `, s.check())
	for range 10 {
		s.fail("a")
		s.succeed("b")
		require.Empty(t, s.check())
		s.succeed("a")
		s.fail("b")
		require.Empty(t, s.check())
	}
	s.fail("a")
	s.succeed("b")
	s.awaitRecovery()
	assert.Regexp(t, `^1 job needs attention.*\n- a: failed`, s.check())
}

// A chat message is cut short, so the news comes first, even in a retry.
func TestNewProblemComesFirst(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	s.check()
	s.fail("b")
	s.checkWith(errors.New("connection refused"))
	assert.Regexp(t, `^2 jobs .*\n- b: failed`, s.check())
}

func TestMoreProblemsThanAreWatched(t *testing.T) {
	s := newSite(t)
	for i := range watchedMax + 1 {
		s.fail(fmt.Sprint("job/", i))
	}
	assert.Contains(t, s.check(), "101 jobs need attention")
	assert.Empty(t, s.check())
	s.fail("z")
	assert.Contains(t, s.check(), "- z: failed")
}

// The service's clock was a day ahead, and has been corrected.
func TestRecordFromTheFuture(t *testing.T) {
	now := time.Now()
	tomorrow := now.Add(24 * time.Hour).Unix()
	last := record{Watched: map[string]int64{hash("a"): tomorrow}, Sent: tomorrow}
	next := last.afterCheck(reportAfter(t, last, job.Info{Name: "a", Judged: true, Now: now}))
	assert.Equal(t, now.Unix(), next.Sent)
	assert.Equal(t, now.Unix(), next.Watched[hash("a")])
}

// This host's clock is two days ahead of the service's.
func TestFastHostSendsNothingEarly(t *testing.T) {
	f := alertFlags{repeat: 24 * time.Hour}
	j := job.Info{Name: "a", Judged: true, Failures: 1, Now: time.Now().Add(-48 * time.Hour)}
	failed := reportAfter(t, record{}, j)
	last := record{}.afterCheck(failed).afterSending(j.Now)
	assert.Equal(t, noNews, f.reasonToSend(last, reportAfter(t, last, j)), "a reminder")

	j.Failures = 0
	last.Watched[hash("a")] = j.Now.Unix()
	assert.Equal(t, noNews, f.reasonToSend(last, reportAfter(t, last, j)), "a recovery")
}

func reportAfter(t *testing.T, last record, j job.Info) *jobsReport {
	r, err := newJobsReport(func(yield func(job.Info, error) bool) { yield(j, nil) }, 1, last)
	require.NoError(t, err)
	return r
}

// A command that fails might have delivered its message.
func TestFailureAfterARecoveryInDoubt(t *testing.T) {
	s := newSite(t)
	s.fail("a")
	s.check()
	s.succeed("a")
	s.awaitRecovery()
	assert.Contains(t, s.checkWith(errors.New("terminated")), "No job needs attention")
	s.fail("a")
	assert.Contains(t, s.check(), "- a: failed")
}

// One outage can break both the job and the receiver.
func TestUnsentProblemOutlastsItsRecovery(t *testing.T) {
	s := newSite(t)
	down := errors.New("connection refused")
	s.fail("a")
	s.checkWith(down)
	s.succeed("a")
	for range 60 {
		s.checkWith(down)
	}
	assert.Regexp(t, `- a: unstable: .*last failed .* ago on .*: exit 1`, s.check())
	assert.Contains(t, s.check(), "No job needs attention")
}

func TestFirstMessageIsSentAgain(t *testing.T) {
	s := newSite(t)
	s.flags.name = "alerts/new"
	s.checkWith(errors.New("connection refused"))
	assert.Contains(t, s.check(), "no record of an earlier message")
}

// The reminder counts from the last message, although the record is stored in between.
func TestReminder(t *testing.T) {
	s := newSite(t)
	s.flags.repeat = 3 * time.Minute
	s.fail("a")
	s.check()
	s.succeed("a")
	assert.Empty(t, s.check())
	s.fail("a")
	assert.Empty(t, s.check())
	assert.Contains(t, s.check(), "Reminder: 1 job")
}

func TestRecordOfManyJobsFitsAValue(t *testing.T) {
	now := time.Now().Unix()
	recovering := &jobsReport{now: time.Now()}
	for i := range 1000 {
		name := fmt.Sprint("job/", i)
		recovering.Problems = append(recovering.Problems, problem{Name: name, wellSince: now})
	}
	largest := record{}.afterCheck(recovering).afterSending(recovering.now)
	assert.LessOrEqual(t, len(largest.value()), api.StoredSizeMax)
}
