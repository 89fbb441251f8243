package gocronlockd_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/gocronlockd"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// These tests run real schedulers in virtual time, which starts at a full minute.
const skew = 10 * time.Second

func everyMinute() job.Spec { return job.Spec{Schedule: "* * * * *", TZ: "UTC"} }

// tickAt runs a task at the given second of every minute.
func tickAt(t *testing.T, second int, task gocron.Task, options ...gocron.SchedulerOption) {
	scheduler, err := gocron.NewScheduler(options...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, scheduler.Shutdown()) })
	_, err = scheduler.NewJob(gocron.CronJob(fmt.Sprint(second, " * * * * *"), true), task, gocron.WithName("report"))
	require.NoError(t, err)
	scheduler.Start()
}

// history returns the job's runs, oldest first.
func history(t *testing.T, client *lockapi.Client) []job.Run {
	report, err := client.InspectJob(t.Context(), "report")
	require.NoError(t, err)
	slices.SortFunc(report.Runs, func(a, b job.Run) int { return cmp.Compare(a.Token, b.Token) })
	return report.Runs
}

func TestFastJobRunsOnce(t *testing.T) {
	for adapter, start := range map[string]func(t *testing.T, c *lockapi.Client, second int, run func()){
		"task": func(t *testing.T, c *lockapi.Client, second int, run func()) {
			tickAt(t, second, gocronlockd.NewTask(c, "report", everyMinute(), func(context.Context, lockapi.Token) error {
				run()
				return nil
			}))
		},
		"locker": func(t *testing.T, c *lockapi.Client, second int, run func()) {
			tickAt(t, second, gocron.NewTask(run), gocron.WithDistributedLocker(gocronlockd.NewLocker(c, "", skew)))
		},
		"elector": func(t *testing.T, c *lockapi.Client, second int, run func()) {
			tickAt(t, second, gocron.NewTask(run), gocron.WithDistributedElector(gocronlockd.NewElector(c, "jobs", skew)))
		},
	} {
		t.Run(adapter, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				locks := locktest.New(t)
				var runs atomic.Int32
				after := func(d time.Duration, want int32, what string) {
					time.Sleep(d)
					require.Equal(t, want, runs.Load(), "%s: %d runs, want %d", what, runs.Load(), want)
				}
				time.Sleep(30 * time.Second)
				// The last session outlasts its partition, because its end would also end the tick.
				clients := []*lockapi.Client{locks.Client(), locks.Client(), locks.ClientWith(lockapi.Options{TTL: time.Hour})}
				for i, client := range clients {
					start(t, client, 4*i, func() { runs.Add(1) })
					synctest.Wait()
				}
				after(10*time.Minute, 10, "skewed ticks")

				locks.Partition(clients[2])
				time.Sleep(time.Minute)
				locks.Heal(clients[2])
				after(20*time.Second, 11, "a partition has delayed a tick")

				after(11*time.Second, 12, "the first replica has ticked")
				require.NoError(t, clients[0].Close(t.Context()))
				after(30*time.Second, 12, "it has left before the other replicas' ticks")
				after(time.Minute, 13, "the next minute")
			})
		})
	}
}

// Each failure is recorded and reaches gocron, and a later tick retries the slot.
func TestFailuresAreNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		var failures atomic.Int32
		listeners := gocron.WithGlobalJobOptions(gocron.WithEventListeners(
			gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {}),
			gocron.AfterJobRunsWithError(func(uuid.UUID, string, error) { failures.Add(1) })))
		for i, f := range []func(context.Context, lockapi.Token) error{
			func(context.Context, lockapi.Token) error { return fmt.Errorf("another job: %w", lockapi.ErrNotRun) },
			func(context.Context, lockapi.Token) error { panic("out of paper") },
			func(ctx context.Context, _ lockapi.Token) error {
				locks.Lose("report")
				return ctx.Err()
			},
			func(context.Context, lockapi.Token) error { return nil },
			func(context.Context, lockapi.Token) error { panic("the slot has succeeded") },
		} {
			tickAt(t, 1+i, gocronlockd.NewTask(locks.Client(), "report", everyMinute(), f), listeners)
		}
		invalid := everyMinute()
		invalid.Schedule = "@reboot"
		tickAt(t, 10, gocronlockd.NewTask(locks.Client(), "report", invalid, nil), listeners)
		time.Sleep(30 * time.Second)

		var succeeded []bool
		for _, run := range history(t, locks.Client()) {
			succeeded = append(succeeded, run.Result == job.OK)
		}
		require.Equal(t, []bool{false, false, false, true}, succeeded, "successes")
		require.EqualValues(t, 4, failures.Load(), fmt.Sprint("gocron saw ", failures.Load(), " errors, want 4"))
	})
}

func TestElectorCampaignsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		elector := gocronlockd.NewElector(locks.Client(), "jobs", skew)
		for range 2 {
			time.Sleep(2 * skew)
			require.NoError(t, elector.IsLeader(t.Context()))
			locks.Lose("jobs")
			require.ErrorIs(t, elector.IsLeader(t.Context()), gocronlockd.ErrNotLeader)
		}
	})
}

// The first outage interrupts the leader while it waits for the skew.
func TestElectorLeadsAgainAfterAnOutage(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, _ := w.Client(lockapi.Options{})
		elector := gocronlockd.NewElector(client, "jobs", time.Second/2)
		synctest.Wait()
		token := w.Show("jobs").Holders[0].Token
		for range 2 {
			end := w.Outage()
			require.ErrorIs(t, elector.IsLeader(t.Context()), gocronlockd.ErrNotLeader)
			end()
			require.NoError(t, elector.IsLeader(t.Context()))
			time.Sleep(time.Minute)
			require.Equal(t, token, w.Show("jobs").Holders[0].Token)
		}
		require.NoError(t, client.Close(w.Ctx))
		time.Sleep(time.Minute)
	})
}

func TestJobKeepsItsLockThroughAnOutage(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, _ := w.Client(lockapi.Options{})
		lock, err := gocronlockd.NewLocker(client, "", time.Second).Lock(t.Context(), "a")
		require.NoError(t, err)
		w.Outage()()
		time.Sleep(time.Hour)
		require.Len(t, w.Show("a").Holders, 1)
		require.ErrorIs(t, lock.Unlock(t.Context()), lockapi.ErrLost)
		w.WantIdle("a")
	})
}

func TestLockOutlastsTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		client, rival := locks.Client(), locks.Client().Mutex("a")
		lock, err := gocronlockd.NewLocker(client, "", time.Second).Lock(t.Context(), "a")
		require.NoError(t, err)
		require.ErrorIs(t, client.Close(t.Context()), lockapi.ErrStillRunning)
		_, err = rival.TryAcquire(t.Context())
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		require.NoError(t, lock.Unlock(t.Context()))
		require.NoError(t, client.Close(t.Context()))
	})
}
