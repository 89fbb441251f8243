package lockapi_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

var minutely = job.Spec{Schedule: job.Every(time.Minute), TZ: "UTC"} // virtual time begins at midnight

// A runner is a process that calls Job.Run.
type runner struct {
	client *lockapi.Client
	line   *sessiontest.Line
	log    kit.LogBuffer
	result chan error

	mu     sync.Mutex
	starts []string // when its function was called, as MM:SS
}

func (w *world) runner() *runner {
	r := &runner{result: make(chan error, 1)}
	log := slog.New(slog.NewTextHandler(&r.log, nil))
	r.client, r.line = w.Client(lockapi.Options{Logger: log})
	return r
}

func (r *runner) run(ctx context.Context, s job.Spec, f func(context.Context) error) *runner {
	go func() {
		r.result <- r.client.Job("j", s).Run(ctx, func(ctx context.Context, _ lockapi.Token) error {
			r.mu.Lock()
			r.starts = append(r.starts, time.Now().UTC().Format("04:05"))
			r.mu.Unlock()
			return f(ctx)
		})
	}()
	synctest.Wait()
	return r
}

func (r *runner) started() []string {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.starts
}

func succeeds(context.Context) error { return nil }

func hangs(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestRunRunsEachSlotOnceAndOnTime(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		time.Sleep(time.Second)
		slow := func(context.Context) error {
			time.Sleep(59 * time.Second)
			return nil
		}
		a, b := w.runner().run(w.Ctx, minutely, slow), w.runner().run(w.Ctx, minutely, slow)
		time.Sleep(238*time.Second + time.Millisecond)
		assert.ElementsMatch(t, []string{"01:00", "02:00", "03:00"}, append(a.started(), b.started()...))
		for _, r := range []*runner{a, b} {
			assert.Regexp(t, `INFO .*skipping a slot that began before the service knew the job`, r.log.String())
			assert.Equal(t, 1, strings.Count(r.log.String(), "skipping a slot"))
			assert.NotRegexp(t, `level=(WARN|ERROR)`, r.log.String())
		}
	})
}

func TestRunSleepsUntilItIsStopped(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		daily := job.Spec{Schedule: "@daily", TZ: "UTC"}
		a, b := w.runner().run(w.Timeout(time.Minute), daily, nil), w.runner().run(w.Ctx, daily, nil)
		assert.ErrorIs(t, <-a.result, context.DeadlineExceeded)
		require.NoError(t, b.client.Close(w.Ctx))
		assert.ErrorIs(t, <-b.result, lockapi.ErrClosed)
		assert.Len(t, b.line.Sent(api.OpAcquire), 1)
	})
}

//fault:run-never-takes-over
func TestRunTakesOver(t *testing.T) {
	for name, end := range map[string]func(*runner){
		"dead":    func(r *runner) { r.line.Cut() },
		"stopped": func(r *runner) { _ = r.client.Close(context.Background()) },
	} {
		inWorld(t, func(t *testing.T, w *world) {
			a, b := w.runner().run(w.Ctx, minutely, hangs), w.runner().run(w.Ctx, minutely, succeeds)
			time.Sleep(time.Minute - time.Millisecond)
			b.line.Cut() // so that a is first
			time.Sleep(time.Second)
			b.line.Heal()
			time.Sleep(10 * time.Second)
			require.Len(t, a.started(), 1, name)
			require.Empty(t, b.started(), name)
			end(a)
			time.Sleep(ttl + 6*time.Second)
			assert.Len(t, b.started(), 1, name)
			a.line.Heal()
		})
	}
}

func TestRunCatchesUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		<-w.runner().run(w.Timeout(time.Second), minutely, nil).result
		time.Sleep(89 * time.Second)
		assert.Equal(t, []string{"01:30"}, w.runner().run(w.Ctx, minutely, succeeds).started())
	})
}

func TestNewJobRunsTheFirstSlotAfterItsStart(t *testing.T) {
	for _, outage := range []time.Duration{0, 5 * time.Second} {
		inWorld(t, func(t *testing.T, w *world) {
			time.Sleep(59 * time.Second)
			a := w.runner()
			a.line.Cut()
			time.AfterFunc(outage, a.line.Heal)
			a.run(w.Ctx, minutely, succeeds)
			time.Sleep(30 * time.Second)
			require.Len(t, a.started(), 1)
			assert.GreaterOrEqual(t, a.started()[0], "01:00")
		})
	}
}

// The function's errors never end Run, whatever they match.
func TestRunBacksOff(t *testing.T) {
	for attempts, want := range map[int][2]int{0: {7, 11}, 2: {2, 2}} {
		inWorld(t, func(t *testing.T, w *world) {
			spec := minutely
			spec.Attempts = attempts
			a := w.runner().run(w.Ctx, spec, func(context.Context) error {
				return errors.Join(errors.New("out of paper"), lockapi.ErrInvalid, lockapi.ErrClosed)
			})
			time.Sleep(2*time.Minute - time.Millisecond)
			runs := len(a.started())
			assert.GreaterOrEqual(t, runs, want[0])
			assert.LessOrEqual(t, runs, want[1])
			assert.Contains(t, a.log.String(), "out of paper")
			time.Sleep(time.Millisecond)
			assert.Equal(t, []string{"02:00"}, a.started()[runs:])
		})
	}
}

func TestRunRejectsAnInvalidJob(t *testing.T) {
	for _, spec := range []job.Spec{{}, {Schedule: "@every 7m"}, {Schedule: "@daily", TZ: "Europe/Atlantis"}} {
		inWorld(t, func(t *testing.T, w *world) {
			a := w.runner().run(w.Timeout(time.Minute), spec, nil)
			assert.ErrorIs(t, <-a.result, lockapi.ErrInvalid)
			assert.Contains(t, a.log.String(), "a job cannot run")
		})
	}
	assert.Panics(t, func() { job.Every(7 * time.Minute) })
}

func TestMaxRunEndsTheRun(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		limited := c.Job("j", job.Spec{MaxRun: time.Minute})
		_, err := limited.Tick(w.Timeout(time.Hour), func(ctx context.Context, _ lockapi.Token) error { return hangs(ctx) })
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		info, err := c.InspectJob(w.Ctx, "j")
		require.NoError(t, err)
		assert.Equal(t, job.TimedOut, info.Runs[0].Result)
		assert.Equal(t, time.Minute, info.Runs[0].Took)
	})
}

// The session of a waiting tick expires in an outage, and its retry is for the next slot.
func TestTickWarnsOfALaterSlot(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const warning = "until a later slot"
		r, holder := w.runner(), w.runner()
		work := func(context.Context, lockapi.Token) error { return nil }
		_, err := r.client.Job("j", minutely).Tick(w.Ctx, work)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		held := w.Acquire(holder.client.Mutex("j"))
		go func() {
			_, err := r.client.Job("j", minutely).Tick(w.Ctx, work)
			r.result <- err
		}()
		synctest.Wait()
		assert.NotContains(t, r.log.String(), warning)

		r.line.Cut()
		time.Sleep(time.Minute)
		w.Release(held)
		r.line.Heal()
		require.NoError(t, <-r.result)
		synctest.Wait() // for the log
		assert.Contains(t, r.log.String(), warning)
	})
}

func TestTickSaysWhetherItRan(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		once := c.Job("j", job.Spec{Schedule: "@daily", TZ: "UTC", Attempts: 1})
		ran, err := once.CatchUp(w.Ctx, uncalled(t))
		assert.False(t, ran)
		assert.NoError(t, err)

		ran, err = once.Tick(w.Ctx, func(context.Context, lockapi.Token) error { return assert.AnError })
		assert.True(t, ran)
		assert.Same(t, assert.AnError, err)

		ran, err = once.Tick(w.Ctx, uncalled(t))
		assert.False(t, ran)
		assert.ErrorIs(t, err, lockapi.ErrNotRun)
		assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)

		ran, err = once.Force(w.Ctx, func(context.Context, lockapi.Token) error { return nil })
		assert.True(t, ran)
		assert.NoError(t, err)
	})
}

// The run outlasts Close and several TTLs, and needs another lock to finish.
//
//fault:close-releases-under-work
func TestRunOutlivesClose(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		old := w.runner()
		old.run(w.Ctx, minutely, func(ctx context.Context) error {
			time.Sleep(50 * time.Second)
			return old.client.Mutex("cleanup").Do(context.WithoutCancel(ctx), func(ctx context.Context, _ lockapi.Token) error {
				return ctx.Err()
			})
		})
		time.Sleep(61 * time.Second)
		kept := w.Acquire(old.client.Mutex("kept"))
		next := w.runner().run(w.Ctx, minutely, succeeds)
		assert.Error(t, old.client.Close(context.Background()))
		assert.NoError(t, kept.Err())
		assert.ErrorIs(t, <-old.result, lockapi.ErrClosed)
		assert.Empty(t, next.started())
		assert.ErrorIs(t, kept.Err(), lockapi.ErrClosed)
		info, err := next.client.InspectJob(w.Ctx, "j")
		require.NoError(t, err)
		require.Len(t, info.Runs, 1)
		assert.Equal(t, job.OK, info.Runs[0].Result)
	})
}

// What waits for the lock that a canceled function releases must not get it from a closing client.
func TestCloseEndsWaitsDuringItsDrain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.runner()
		for name, windDown := range map[string]time.Duration{"j": time.Second, "other": 2 * time.Second} {
			go func() {
				_ = a.client.Mutex(name).Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
					defer time.Sleep(windDown)
					return hangs(ctx)
				})
			}()
		}
		a.run(w.Ctx, minutely, nil)
		time.Sleep(61 * time.Second)
		waiting := a.client.Mutex("j").AcquireAsync(w.Ctx)
		synctest.Wait()
		require.NoError(t, a.client.Close(w.Timeout(0)), "a context that has ended does not count")
		assert.ErrorIs(t, errorOf(waiting.Result()), lockapi.ErrClosed)
		info, err := w.runner().client.InspectJob(w.Ctx, "j")
		require.NoError(t, err)
		assert.Empty(t, info.Runs)
	})
}

// Only one client's different work is a mistake. Another client is another replica, even in the
// same process, and might run a newer version.
func TestWorkIsComparedPerClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tick := func(c *lockapi.Client, work string) error {
			spec := minutely
			spec.Work = work
			_, err := c.Job("j", spec).Tick(w.Ctx, func(context.Context, lockapi.Token) error { return nil })
			return err
		}
		a, _ := w.Client(lockapi.Options{})
		b, _ := w.Client(lockapi.Options{})
		require.NoError(t, tick(a, "old"))
		require.NoError(t, tick(b, "new"))
		require.ErrorContains(t, tick(a, "new"), "different work under one name")
	})
}
