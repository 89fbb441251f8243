package job_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/test/kit"
)

const day = 24 * time.Hour

func Example() {
	ctx := context.Background()
	client, _ := lockapi.Open(ctx, "mem://", lockapi.Options{})
	defer client.Close(ctx)
	yearly := client.Job("report", job.Spec{Schedule: "0 3 1 1 *", Window: 366 * 24 * time.Hour})
	for _, result := range []error{errors.New("the database is down"), nil, nil} {
		ran, err := yearly.Tick(ctx, func(context.Context, lockapi.Token) error { return result })
		info, _ := client.InspectJob(ctx, "report")
		fmt.Printf("ran: %v, error: %v, state: %s\n", ran, err, info.State)
	}
	// Output:
	// ran: true, error: the database is down, state: failed
	// ran: true, error: <nil>, state: ok
	// ran: false, error: <nil>, state: ok
}

// A host is a client whose commands can be lost, and are counted.
type host struct {
	*lockapi.Client
	t      *testing.T
	log    kit.LogBuffer
	forces bool // all its ticks
	line
}

type line struct {
	backend.Backend
	down         atomic.Bool
	ticks        atomic.Pointer[api.Tick] // the latest
	delay        atomic.Int64             // of the responses to acquires, in nanoseconds
	releaseDelay atomic.Int64             // before a release arrives, in nanoseconds
	commands     atomic.Int32             // apart from renewals
}

func (l *line) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if l.down.Load() {
		return api.Result{}, backend.ErrUnavailable
	}
	if c.Op != api.OpRenew {
		l.commands.Add(1)
	}
	if c.Op == api.OpAcquire && c.Job != nil {
		l.ticks.Store(c.Job.Tick)
		defer time.Sleep(time.Duration(l.delay.Load()))
	}
	if delay := time.Duration(l.releaseDelay.Load()); c.Op == api.OpRelease && delay > 0 {
		time.Sleep(delay)
	}
	return l.Backend.Do(ctx, c)
}

// withHosts runs a test in virtual time, with two hosts.
func withHosts(t *testing.T, test func(t *testing.T, a, b *host)) {
	synctest.Test(t, func(t *testing.T) {
		service, hosts := mem.New(), [2]*host{}
		defer service.Close()
		began := time.Now()
		now := func() time.Duration { return time.Since(began) }
		for i := range hosts {
			h := &host{t: t, line: line{Backend: service}}
			options := lockapi.Options{TTL: time.Hour, Logger: slog.New(slog.NewTextHandler(&h.log, nil))}
			var err error
			h.Client, err = lockapi.New(session.Clocked{Backend: &h.line, Now: now}, options)
			require.NoError(t, err)
			defer h.Client.Close(t.Context())
			hosts[i] = h
		}
		test(t, hosts[0], hosts[1])
	})
}

// try declares the job x, and ticks it on the host "web".
func (h *host) try(s job.Spec) (*lockapi.Grant, error) {
	h.Job("x", s)
	synctest.Wait()
	s.Process = cmp.Or(s.Process, new(job.Process))
	s.Process.Host = "web"
	return h.Job("x", s).Start(h.t.Context(), lockapi.StartOptions{Try: true, Force: h.forces})
}

func (h *host) start(s job.Spec) *lockapi.Grant {
	h.t.Helper()
	g, err := h.try(s)
	require.NoError(h.t, err)
	return g
}

func (h *host) run(s job.Spec, took time.Duration, end job.End) {
	h.t.Helper()
	g := h.start(s)
	time.Sleep(took)
	require.NoError(h.t, g.Finish(h.t.Context(), end))
}

// want checks the job's state and summary. A leading ! means that it needs attention.
func (h *host) want(want string) {
	h.t.Helper()
	j, err := h.InspectJob(h.t.Context(), "x")
	require.NoError(h.t, err)
	got := fmt.Sprintf("%s (%s)", j.State, jobview.Summary(&j, time.UTC))
	if j.NeedsAttention {
		got = "!" + got
	}
	if got != want {
		h.t.Errorf("got  %s\nwant %s", got, want)
	}
}

var ok, failed = job.EndOf(nil), job.End{Result: job.Failed, Code: 2}

func succeed(context.Context, lockapi.Token) error { return nil }

var nightly = job.Spec{Schedule: "0 0 * * *", TZ: "UTC"} // virtual time begins at midnight

//fault:slot-succeeds-twice
func TestNightlyJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, time.Hour, ok)
		time.Sleep(26*time.Hour - time.Second)
		b.want("ok (ok)")
		time.Sleep(time.Second)
		a.run(job.Spec{Process: &job.Process{HistoryOnly: true}}, 0, ok) // another use of the lock
		b.want("!late (late: missed a slot 3h ago)")
		a.forces, b.forces = true, true
		a.run(nightly, 0, failed)
		b.run(nightly, time.Second, job.End{Result: job.Signaled, Code: 9})
		retry := a.start(nightly)
		time.Sleep(time.Hour)
		b.want("!failed (failed 2 times in a row, last on web: killed by signal 9; running for 1h on web)")
		require.NoError(t, retry.Finish(t.Context(), ok))
		a.run(nightly, time.Minute, ok)
		b.want("ok (ok, but unusually short)")
		j, err := b.InspectJob(t.Context(), "x")
		require.NoError(t, err)
		require.Equal(t, job.Repeated, j.Runs[0].Result, "the slot has two successes")
		require.Equal(t, job.OK, j.Runs[1].Result, "the slot has two successes")
	})
}

//fault:job-ignores-window
func TestDaytimeTickLeavesTheNightAlone(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		time.Sleep(10 * time.Hour)
		_, err := a.try(nightly)
		require.ErrorIs(t, err, backend.ErrNotDue)
		b.want("never_ran (has not run yet)")
		time.Sleep(14 * time.Hour)
		a.run(nightly, 0, ok)
	})
}

// An interval's window ends when the next slot runs, which must not hide that it was missed.
func TestMissedIntervalRaisesTheAlarm(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		hourly := job.Spec{Schedule: job.Every(time.Hour), TZ: "UTC"}
		a.run(hourly, 0, ok)
		time.Sleep(2 * time.Hour)
		a.run(hourly, 0, ok)
		b.want("!late (late: missed a slot 1h ago)")
		time.Sleep(30 * time.Minute)
		b.want("ok (ok)")
	})
}

func TestSecondScheduleRaisesTheAlarm(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		noon := job.Spec{Schedule: "0 12 * * *", TZ: "UTC"}
		for range 2 {
			a.run(nightly, 0, ok)
			time.Sleep(day / 2)
			b.run(noon, 0, ok)
			time.Sleep(day / 2)
		}
		b.want(`!misconfigured (two schedules keep ticking: "0 0 * * *" in UTC and "0 12 * * *" in UTC)`)
		time.Sleep(day / 2)
		b.run(noon, 0, ok)
		b.want("ok (ok)")
	})
}

//fault:late-tick-runs
func TestDelayedTick(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		brief := nightly
		brief.Window = 10 * time.Minute
		a.delay.Store(int64(10 * time.Minute))
		_, err := a.try(brief)
		require.ErrorIs(t, err, lockapi.ErrNotRun)
		synctest.Wait()
		b.want("!failed (failed on web: could not start; late: a slot failed 10m ago)")

		a.delay.Store(0)
		a.down.Store(true)
		time.AfterFunc(5*time.Minute, func() { a.down.Store(false) })
		a.run(nightly, 0, ok) // an outage is not clock skew
	})
}

func TestHungJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.start(job.Spec{MaxRun: 50 * time.Minute, Process: &job.Process{Grace: 10 * time.Minute}})
		time.Sleep(61 * time.Minute)
		b.want("running (running for 1h1m on web)")
		time.Sleep(time.Second)
		b.want("!hung (hung: running for 1h1m on web)")
	})
}

func TestForcedRunIsNotHungAtTheNextSlot(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		time.Sleep(23 * time.Hour)
		a.forces = true
		a.start(nightly)
		time.Sleep(2 * time.Hour)
		b.want("running (running for 2h on web)")
	})
}

//fault:report-gives-up
func TestReportOutlastsItsCaller(t *testing.T) {
	for _, heals := range []bool{true, false} { // otherwise the report must not block Close
		withHosts(t, func(t *testing.T, a, b *host) {
			err := a.start(nightly).Do(t.Context(), func(context.Context, lockapi.Token) error {
				a.down.Store(true)
				return nil
			})
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.Contains(t, a.log.String(), "might run again")
			a.down.Store(!heals)
			time.Sleep(30 * time.Minute)
			if heals {
				b.want("ok (ok)")
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_ = a.Client.Close(ctx)
			require.Equal(t, !heals, strings.Contains(a.log.String(), "is not recorded"), a.log.String())
		})
	}
}

func TestOnlyJobsAreJudged(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(job.Spec{Process: &job.Process{HistoryOnly: true}}, 0, failed)
		b.want("failed (failed on web: exit 2)")
		ctx, stop := context.WithCancel(t.Context())
		err := a.start(job.Spec{}).Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
			stop()
			<-ctx.Done()
			return ctx.Err()
		})
		require.ErrorIs(t, err, context.Canceled)
		synctest.Wait()
		b.want("stopped (stopped on request)")
	})
}

func TestListHasEverySchedule(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		const many = 100 // more than a node evaluates for one page
		for i := range many {
			require.NoError(t, a.ScheduleJob(t.Context(), fmt.Sprint(i), job.Spec{Schedule: "@daily"}))
		}
		all, err := jobview.ByAttention(b.ListJobs(t.Context(), ""))
		require.NoError(t, err)
		require.Len(t, all, many, "a job or its slots are missing")
		require.False(t, all[0].NeedsAttention, "a job or its slots are missing")
	})
}

// A job without a deadline is fine again once it runs. A terminal excuses no failure.
func TestJobWithoutDeadline(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(job.Spec{Process: &job.Process{Manual: true}}, time.Second, failed)
		b.want("!failed (failed on web: exit 2)")
		a.run(job.Spec{}, time.Second, failed)
		a.run(job.Spec{Process: &job.Process{Manual: true}}, time.Second, failed)
		b.want("!failed (failed 3 times in a row, last on web: exit 2)")
		a.start(job.Spec{})
		time.Sleep(40 * day)
		b.want("running (running for 40d on web)")
	})
}

func TestExpectation(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		require.NoError(t, a.ExpectJob(t.Context(), "x", 26*time.Hour))
		time.Sleep(26*time.Hour - time.Second)
		require.NoError(t, a.ExpectJob(t.Context(), "x", 26*time.Hour)) // the next deployment
		b.want("never_ran (never ran, expected within 26h)")
		time.Sleep(time.Second)
		b.want("!never_ran (late: never ran, expected within 26h)")
		require.NoError(t, a.ForgetJob(t.Context(), "x"))
		_, err := b.InspectJob(t.Context(), "x")
		require.ErrorIs(t, err, lockapi.ErrNoJob)
	})
}

// A host that was partitioned reports its success afterwards, so that the job is not repeated.
func TestLateReport(t *testing.T) {
	for name, finish := range map[string]func(*host, *lockapi.Grant) bool{
		"release": func(h *host, g *lockapi.Grant) bool { return errors.Is(g.Finish(h.t.Context(), ok), lockapi.ErrLost) },
		"close": func(h *host, g *lockapi.Grant) bool {
			return g.FinishAndClose(h.t.Context(), ok) == nil
		},
	} {
		withHosts(t, func(t *testing.T, a, b *host) {
			g := a.start(nightly)
			a.down.Store(true)
			time.Sleep(2 * time.Hour)
			b.want("!failed (failed on web: lost, result unknown)")
			a.down.Store(false)
			if !finish(a, g) {
				t.Errorf("%s: wrong error", name)
			}
			b.want("ok (ok)")
			if _, err := b.try(nightly); !errors.Is(err, backend.ErrNotDue) {
				t.Errorf("%s: got %v; want ErrNotDue", name, err)
			}
		})
	}
}

// The history costs no commands: a run takes an open, an acquire and a close. Texts of any length
// fit into them.
func TestRunTakesNoExtraCommands(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		long := strings.Repeat("é\x00", 5000)
		g, err := a.Job("x", job.Spec{}).WithNote(long, long).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		end := job.End{Result: job.Failed, Code: 2, Output: long + "end"}
		require.NoError(t, g.FinishAndClose(t.Context(), end))
		j, err := b.InspectJob(t.Context(), "x")
		require.NoError(t, err)
		if out := j.Runs[0].Output; a.commands.Load() != 3 || len(out) != 4096 || !strings.HasSuffix(out, "end") {
			t.Errorf("%d commands, %d bytes of output", a.commands.Load(), len(out))
		}
	})
}

func TestListPutsTroubleFirst(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		for i := range backend.PageMax + 1 {
			_, err := a.Job(fmt.Sprintf("a%04d", i), job.Spec{}).Tick(t.Context(), succeed)
			require.NoError(t, err)
		}
		a.run(job.Spec{}, 0, job.EndOf(errors.New("only shown by name")))
		all, err := jobview.ByAttention(b.ListJobs(t.Context(), ""))
		require.NoError(t, err)
		if len(all) != backend.PageMax+2 || all[0].Name != "x" || all[0].Runs[0].Output != "" || all[1].Name != "a0000" {
			t.Errorf("%d jobs, first %+v", len(all), all[0])
		}
	})
}

func TestFormats(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1: "0s", 1500 * time.Microsecond: "1ms", 59900 * time.Millisecond: "59s", 90 * time.Second: "1m30s",
		200 * time.Second: "3m", 2 * time.Hour: "2h", 47*time.Hour + time.Minute: "47h", 75 * time.Hour: "3d3h",
	} {
		if got := jobview.FormatDuration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
	now := time.Date(2026, 12, 22, 0, 14, 0, 0, time.FixedZone("CET", 3600))
	for ago, want := range map[time.Duration]string{
		10 * time.Minute: "today 00:04", time.Hour: "Mon 23:14", 7 * day: "15 Dec 00:14", 365 * day: "22 Dec 2025 00:14",
	} {
		if got := jobview.FormatTime(now.Add(-ago).UTC(), now); got != want {
			t.Errorf("%v ago: %s, want %s", ago, got, want)
		}
	}
}
