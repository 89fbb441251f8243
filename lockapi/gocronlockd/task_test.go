package gocronlockd_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/gocronlockd"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
)

// Virtual time starts on Saturday, 1 January 2000, at midnight UTC.
const (
	day     = 24 * time.Hour
	nightly = "CRON_TZ=UTC 0 3 * * *"
)

// deploy follows the guide's recipe, and returns the function that stops the scheduler.
func deploy(
	t *testing.T, client *lockapi.Client, schedule string, report func(context.Context, lockapi.Token) error,
) (stop func()) {
	scheduler, failure := gocron.NewScheduler()
	require.NoError(t, failure)
	spec := job.Spec{Schedule: schedule, Days: job.EitherDay}
	_, err := scheduler.NewJob(gocron.CronJob(schedule, false), gocronlockd.NewTask(client, "report", spec, report))
	atStartup := gocron.OneTimeJob(gocron.OneTimeJobStartImmediately())
	_, catchUpErr := scheduler.NewJob(atStartup, gocron.NewTask(client.Job("report", spec).CatchUp, report))
	require.NoError(t, errors.Join(err, catchUpErr))
	scheduler.Start()
	return func() { require.NoError(t, scheduler.Shutdown()) }
}

func requireState(t *testing.T, client *lockapi.Client, want job.State) {
	t.Helper()
	report, err := client.InspectJob(t.Context(), "report")
	require.NoError(t, err)
	require.Equal(t, want, report.State)
}

func TestExpressionsMeanWhatTheyDoToGocron(t *testing.T) {
	for schedule, want := range map[string]int32{
		"CRON_TZ=Asia/Tokyo 0 3 * * *": 14,
		"CRON_TZ=UTC 0 3 * * 1/2":      6,
		"CRON_TZ=UTC 0 3 */2 * fri":    8,
	} {
		synctest.Test(t, func(t *testing.T) {
			client := locktest.New(t).ClientWith(lockapi.Options{TTL: day})
			var runs atomic.Int32
			defer deploy(t, client, schedule, func(context.Context, lockapi.Token) error {
				runs.Add(1)
				return nil
			})()
			time.Sleep(7 * day)
			for range 7 {
				time.Sleep(day)
				requireState(t, client, job.StateOK)
			}
			require.Equal(t, want, runs.Load(), "%s: %d runs, want %d", schedule, runs.Load(), want)
		})
	}
}

// The release before it had no lockd, and has run the slot.
func TestFirstDeploymentRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := locktest.New(t).ClientWith(lockapi.Options{TTL: day})
		time.Sleep(3*time.Hour + time.Minute)
		defer deploy(t, client, nightly, func(context.Context, lockapi.Token) error { return nil })()
		time.Sleep(time.Minute)
		requireState(t, client, job.StateNeverRan)
	})
}

func TestStartupMakesUpForAnInterruptedRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := locktest.New(t).ClientWith(lockapi.Options{TTL: day})
		stop := deploy(t, client, nightly, func(ctx context.Context, _ lockapi.Token) error {
			<-ctx.Done()
			return ctx.Err()
		})
		time.Sleep(3*time.Hour + time.Minute)
		requireState(t, client, job.StateRunning)
		stop()

		var runs atomic.Int32
		for range 2 {
			stop = deploy(t, client, nightly, func(context.Context, lockapi.Token) error {
				runs.Add(1)
				return nil
			})
			time.Sleep(time.Minute)
			stop()
		}
		requireState(t, client, job.StateOK)
		require.EqualValues(t, 1, runs.Load())
	})
}

func TestTaskThatNeverTicksIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := locktest.New(t).ClientWith(lockapi.Options{TTL: day})
		gocronlockd.NewTask(client, "report", job.Spec{Schedule: nightly}, nil)
		time.Sleep(day)
		report, err := client.InspectJob(t.Context(), "report")
		require.NoError(t, err)
		require.True(t, report.Late(), "got %+v; want a late job", report)
	})
}

// A loop over tenants that forgets to vary the name would otherwise run only the first.
func TestTwoTasksOfOneNameRaiseTheAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := locktest.New(t).ClientWith(lockapi.Options{TTL: day})
		for range 2 {
			defer deploy(t, client, nightly, func(context.Context, lockapi.Token) error { return nil })()
		}
		time.Sleep(4 * time.Hour)
		requireState(t, client, job.StateMisconfigured)
	})
}
