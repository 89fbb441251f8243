package lockapi_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestJobReportsCarryEveryField(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		host, _ := os.Hostname()
		spec := job.Spec{MaxRun: time.Hour, Process: &job.Process{Grace: 2 * time.Hour, Manual: true}}
		j := c.Job("j", spec).WithNote("an\x00na", "fix\xff")
		want := api.JobReport{
			Name: "j", RunTerms: api.RunTerms{Grace: 2 * api.Hour, MaxRun: api.Hour},
			Origin: api.Origin{Host: host, Who: "anna", Why: "fix", Manual: true},
		}
		time.Sleep(time.Second)
		g := w.Take(sessiontest.RunOf(j))
		assert.Equal(t, want, *l.Sent(api.OpAcquire)[0].Job)

		time.Sleep(time.Second)
		require.NoError(t, g.Finish(w.Ctx, job.End{Result: job.OK, Output: "kept only for a failure"}))
		assert.Equal(t, api.RunEnd{Result: api.RunOK, Took: api.Second}, l.Sent(api.OpRelease)[0].Job.End)

		require.ErrorIs(t, j.ReportNotStarted(w.Ctx, lockapi.StartOptions{}, errors.New("not found")), backend.ErrNotDue)
		want.Action, want.End = api.JobNotStarted, api.RunEnd{Result: api.RunNotStarted, Output: "not found"}
		assert.Equal(t, want, *l.Sent(api.OpJob)[0].Job)

		for prefix, n := range map[string]int{"j": 1, "k": 0} {
			all, err := jobview.ByAttention(c.ListJobs(w.Ctx, prefix))
			require.NoError(t, err)
			assert.Len(t, all, n)
		}
	})
}

func TestFinishAndCloseClosesTheClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		plain, _ := w.Client(lockapi.Options{})
		runner, _ := w.Client(lockapi.Options{})
		for _, acquire := range []sessiontest.Acquiring{
			plain.Mutex("x").Acquire, sessiontest.RunOf(runner.Job("x", job.Spec{})),
		} {
			require.NoError(t, w.Take(acquire).FinishAndClose(w.Ctx, job.EndOf(nil)))
			w.WantIdle("x")
			require.ErrorIs(t, errorOf(acquire(w.Ctx)), lockapi.ErrClosed)
		}
	})
}

func TestLateReportCanBeRepeated(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Take(sessiontest.RunOf(c.Job("x", job.Spec{})))
		l.Cut()
		time.Sleep(2 * ttl)
		err := g.Finish(w.Timeout(time.Second), job.EndOf(nil))
		require.ErrorIs(t, err, lockapi.ErrLost)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		l.Heal()
		for range 2 {
			err = g.Finish(w.Ctx, job.End{Result: job.Failed})
			require.NotErrorIs(t, err, lockapi.ErrUnknown, "the report is still in doubt")
		}
		j, err := c.InspectJob(w.Ctx, "x")
		require.NoError(t, err)
		assert.Equal(t, job.OK, j.Runs[0].Result) // the first result counts
	})
}

//fault:finish-closes-under-work
func TestFinishAndCloseWaitsForOtherWork(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		run := w.Take(sessiontest.RunOf(c.Job("j", job.Spec{})))
		rival, _ := w.Client(lockapi.Options{})
		result := make(chan error, 1)
		go func() {
			result <- c.Mutex("x").Do(w.Ctx, func(context.Context, lockapi.Token) error {
				time.Sleep(time.Second)
				_, err := rival.Mutex("x").TryAcquire(w.Ctx)
				assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "the lock was released under its function")
				return nil
			})
		}()
		synctest.Wait()
		assert.NoError(t, run.FinishAndClose(w.Ctx, job.EndOf(nil)))
		assert.NoError(t, <-result)
	})
}
