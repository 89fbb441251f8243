package job_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

func (h *host) job() *job.Info {
	h.t.Helper()
	j, err := h.InspectJob(h.t.Context(), "x")
	require.NoError(h.t, err)
	return &j
}

func (h *host) wantVerdict(s job.Spec, want job.Verdict, kind error) {
	h.t.Helper()
	_, err := h.try(s)
	if e, is := errors.AsType[*lockapi.TickError](err); !is || e.Verdict != want || !errors.Is(err, kind) {
		h.t.Errorf("got %v; want the verdict %s, which matches %q", err, want, kind)
	}
}

func TestDeclaredJobIsLateWithoutATick(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.Job("x", job.Spec{Schedule: "@daily", Process: new(job.Process)})
		a.Job("x", job.Spec{})
		synctest.Wait()
		require.Zero(t, a.commands.Load(), "only a scheduler's job may be declared")
		for range 3 {
			a.Job("x", nightly)
			synctest.Wait()
		}
		require.EqualValues(t, 2, a.commands.Load(), "want a session, and one declaration")
		time.Sleep(day + 3*time.Hour)
		require.True(t, b.job().Late(), "a declared job must be late after its first window")
	})
}

func TestEveryJobAndScheduleIsDeclared(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.down.Store(true) // so that the second declaration finds the first unsent
		a.Job("y", nightly)
		a.Job("x", nightly)
		synctest.Wait()
		a.down.Store(false)
		time.Sleep(time.Minute)
		require.NotNil(t, b.job(), "the second job is not declared")
		a.Job("x", job.Spec{Schedule: "0 * * * *"})
		synctest.Wait()
		require.Equal(t, "0 * * * *", b.job().Schedule, "a later schedule is not declared")
	})
}

func TestDeclarationOutlastsAnOutageButNotClose(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		require.NoError(t, a.Connect(t.Context()))
		a.down.Store(true)
		b.down.Store(true)
		a.Job("x", nightly)
		b.Job("y", nightly)
		time.Sleep(5 * time.Minute)
		began := time.Now()
		require.NoError(t, b.Client.Close(t.Context()))
		require.Zero(t, time.Since(began), "Close must not wait for a declaration")
		a.down.Store(false)
		time.Sleep(time.Minute)
		a.want("never_ran (has not run yet)") // an outage is not clock skew
	})
}

func TestRejectedScheduleLeavesATrace(t *testing.T) {
	for _, spec := range []job.Spec{
		{Schedule: "daily"}, {Schedule: "0 0 1 * MON"}, {Schedule: "@daily", TZ: "Europe/Atlantis"},
		{Schedule: "0 0 * * " + strings.Repeat("01,", 40) + "2"}, {Schedule: "0 0 * * 1" + strings.Repeat(",1", 80)},
	} {
		withHosts(t, func(t *testing.T, a, b *host) {
			a.Job("x", spec)
			synctest.Wait()
			if j := b.job(); j.State != job.StateMisconfigured {
				t.Errorf("%+v: got %+v; want a misconfigured job", spec, j)
			}
		})
	}
}

func TestTickCarriesItsOffset(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		for spec, hours := range map[job.Spec]int32{
			{Schedule: "@daily", TZ: "America/Vancouver"}:         -8,
			{Schedule: "CRON_TZ=Europe/Berlin @daily", TZ: "UTC"}: 1,
			{Schedule: "TZ=Asia/Tokyo @daily"}:                    9,
		} {
			a.forces = true
			a.run(spec, 0, ok)
			if got, want := a.ticks.Load().Offset, (api.Offset{Seconds: hours * 3600, Known: true}); got != want {
				t.Errorf("%+v: got %v; want %v", spec, got, want)
			}
		}
	})
}

func TestDaysAreTheWireValues(t *testing.T) {
	for days, want := range map[job.Days]api.Days{
		job.EitherDay: api.DaysEither, job.BothDays: api.DaysBoth, job.CronDays: api.DaysCron,
	} {
		require.Equal(t, want, api.Days(days), "a job.Days must convert to its api.Days")
	}
}

func TestAttempts(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		twice := nightly
		twice.Attempts = 2
		a.run(twice, 0, failed)
		b.run(twice, 0, job.End{Result: job.Stopped})
		a.wantVerdict(twice, job.TickExhausted, lockapi.ErrNotRun)
		time.Sleep(3 * time.Hour)
		a.wantVerdict(nightly, job.TickClosed, lockapi.ErrNotRun)
	})
}

//fault:close-drops-result
func TestCloseWaitsForAResult(t *testing.T) {
	for _, outage := range []time.Duration{time.Minute, 2 * time.Hour} { // the longer one ends the session
		withHosts(t, func(t *testing.T, a, b *host) {
			g := a.start(nightly)
			a.down.Store(true)
			time.Sleep(outage)
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			require.ErrorIs(t, g.Finish(ended, ok), lockapi.ErrUnknown)
			time.AfterFunc(time.Minute, func() { a.down.Store(false) })
			require.NoError(t, a.Client.Close(t.Context()))
			b.wantVerdict(nightly, job.TickDone, backend.ErrNotDue)
		})
	}
}

// A program shuts down while two of its jobs are reporting, one more slowly than the other. Neither
// is its first report.
func TestCloseOverlapsFinish(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, 0, failed)
		other, err := a.Job("y", job.Spec{}).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		var finishing sync.WaitGroup
		defer finishing.Wait()
		for i, g := range []*lockapi.Grant{other, a.start(nightly)} {
			a.releaseDelay.Store(int64(i+1) * int64(time.Minute))
			finishing.Go(func() { assert.NoError(t, g.Finish(t.Context(), ok)) })
			synctest.Wait()
		}
		require.NoError(t, a.Client.Close(t.Context()))
		b.wantVerdict(nightly, job.TickDone, backend.ErrNotDue)
	})
}

func TestCloseStopsTheRun(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		began := time.Now()
		time.Sleep(time.Minute)
		var slot time.Time
		g := a.start(nightly)
		go func() {
			_ = g.Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
				slot = lockapi.SlotOf(ctx)
				<-ctx.Done()
				return errors.New("signal: killed")
			})
		}()
		synctest.Wait()
		require.NoError(t, a.Client.Close(t.Context()))
		require.WithinDuration(t, began, slot, 0, "the context must have the slot")
		j := b.job()
		require.Equal(t, job.StateStopped, j.State, "want a stopped job that needs attention")
		require.True(t, j.NeedsAttention, "want a stopped job that needs attention")
	})
}

func TestWorkThatCloseKeepsFromStartingIsNoAttempt(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		once := nightly
		once.Attempts = 1
		g := a.start(once)
		require.NoError(t, a.Mutex("y").Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
			require.Error(t, a.Client.Close(ctx))
			require.ErrorIs(t, g.Do(t.Context(), nil), lockapi.ErrClosed)
			return nil
		}))
		b.run(once, 0, ok)
	})
}
