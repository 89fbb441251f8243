package job_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
)

const day = 24 * time.Hour

func Example() {
	ctx := context.Background()
	client, _ := lockapi.Open(ctx, "mem://", lockapi.Options{})
	defer client.Close(ctx)
	nightly := client.Mutex("report").WithJob(job.Spec{Every: 24 * time.Hour, Host: "web1"})
	for _, result := range []error{errors.New("the database is down"), nil, nil} { // three ticks
		grant, err := nightly.TryAcquire(ctx)
		if errors.Is(err, lockapi.ErrNotDue) {
			fmt.Println("not due")
			continue
		}
		_ = grant.Finish(ctx, job.EndOf(result))
		j, _ := client.Job(ctx, "report")
		fmt.Println(j.Summary(time.UTC))
	}
	// Output:
	// failed on web1: exit 1
	// ok
	// not due
}

// A host is a client whose commands can be lost, and are counted.
type host struct {
	*lockapi.Client
	t *testing.T
	line
}

type line struct {
	backend.Backend
	down     atomic.Bool
	commands atomic.Int32 // apart from renewals
}

func (l *line) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if l.down.Load() {
		return api.Result{}, backend.ErrUnavailable
	}
	if c.Op != api.OpRenew {
		l.commands.Add(1)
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
			var err error
			h.Client, err = lockapi.New(session.Clocked{Backend: &h.line, Now: now}, lockapi.Options{TTL: time.Hour})
			require.NoError(t, err)
			defer h.Client.Close(t.Context())
			hosts[i] = h
		}
		test(t, hosts[0], hosts[1])
	})
}

func (h *host) try(s job.Spec) (*lockapi.Grant, error) {
	s.Host = "web"
	return h.Mutex("x").WithJob(s).TryAcquire(h.t.Context())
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
	j, err := h.Job(h.t.Context(), "x")
	require.NoError(h.t, err)
	got := fmt.Sprintf("%s (%s)", j.State, j.Summary(time.UTC))
	if j.NeedsAttention {
		got = "!" + got
	}
	if got != want {
		h.t.Errorf("got  %s\nwant %s", got, want)
	}
}

var ok, failed, nightly = job.EndOf(nil), job.End{Result: job.Failed, Code: 2}, job.Spec{Every: day}

func TestNightlyJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, time.Hour, ok)
		time.Sleep(27 * time.Hour)
		b.want("ok (ok)")
		time.Sleep(time.Second)
		b.want("!late (late: no success for 27h, expected every 24h)")
		a.run(nightly, 0, failed)
		b.run(nightly, time.Second, job.End{Result: job.Signaled, Code: 9})
		retry := a.start(nightly)
		time.Sleep(time.Hour)
		b.want("!failed (failed 2 times in a row, last on web: killed by signal 9; late: no success for 28h, " +
			"expected every 24h; running for 1h on web)")
		require.NoError(t, retry.Finish(t.Context(), ok))
		a.run(job.Spec{}, time.Minute, ok)
		b.want("ok (ok, but unusually short)")
	})
}

func TestHungJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		g := a.start(job.Spec{MaxRun: time.Hour})
		time.Sleep(61 * time.Minute)
		b.want("running (running for 1h1m on web)")
		time.Sleep(time.Second)
		b.want("!hung (hung: running for 1h1m on web)")
		_, first := b.try(job.Spec{})
		_, second := b.try(job.Spec{})
		want := lockapi.OverlapError{Token: uint64(g.Token), Running: 61*time.Minute + time.Second, Skipped: 1}
		if overlap, is := errors.AsType[*lockapi.OverlapError](first); !is || *overlap != want ||
			!errors.Is(first, lockapi.ErrNotAcquired) || errors.As(second, &overlap) {
			t.Errorf("the first host gets %v, and the second %v", first, second)
		}
		b.want("!hung (hung: running for 1h1m on web, 1 tick skipped)")
	})
}

// A job without a deadline is fine again once it runs, and its user has seen it fail at a terminal.
func TestJobWithoutDeadline(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(job.Spec{Manual: true}, time.Second, failed)
		b.want("failed (failed on web: exit 2)")
		a.run(job.Spec{}, time.Second, failed)
		a.run(job.Spec{Manual: true}, time.Second, job.End{}) // not a result that clients report
		b.want("!failed (failed 3 times in a row, last on web: exit 0)")
		a.start(job.Spec{})
		time.Sleep(40 * day)
		b.want("running (running for 40d on web)")
	})
}

func TestExpectation(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		require.NoError(t, a.ExpectJob(t.Context(), "x", 26*time.Hour))
		time.Sleep(26 * time.Hour)
		require.NoError(t, a.ExpectJob(t.Context(), "x", 26*time.Hour)) // the next deployment
		b.want("never_ran (never ran, expected within 26h)")
		time.Sleep(time.Second)
		b.want("!never_ran (late: never ran, expected within 26h)")
		require.NoError(t, a.ForgetJob(t.Context(), "x"))
		if j, err := b.Job(t.Context(), "x"); j != nil || err != nil {
			t.Errorf("forgotten: %v, %v", j, err)
		}
	})
}

// A host that was partitioned reports its success afterwards, so that the job is not repeated.
func TestLateReport(t *testing.T) {
	for name, finish := range map[string]func(*host, *lockapi.Grant) bool{
		"release": func(h *host, g *lockapi.Grant) bool { return errors.Is(g.Finish(h.t.Context(), ok), lockapi.ErrLost) },
		"close":   func(h *host, g *lockapi.Grant) bool { return h.FinishAndClose(h.t.Context(), g, ok) == nil },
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
			if _, err := b.try(nightly); !errors.Is(err, lockapi.ErrNotDue) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// The history costs no commands: a run takes an open, an acquire and a close. Texts of any length
// fit into them.
func TestRunTakesNoExtraCommands(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		long := strings.Repeat("é\x00", 5000)
		g := a.start(job.Spec{User: long, Why: long})
		require.NoError(t, a.FinishAndClose(t.Context(), g, job.End{Result: job.Failed, Code: 2, Output: long + "end"}))
		j, err := b.Job(t.Context(), "x")
		require.NoError(t, err)
		if out := j.Runs[0].Output; a.commands.Load() != 3 || len(out) != 4096 || !strings.HasSuffix(out, "end") {
			t.Errorf("%d commands, %d bytes of output", a.commands.Load(), len(out))
		}
	})
}

func TestListPutsTroubleFirst(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		for i := range backend.PageMax + 1 {
			a.run(job.Spec{Name: fmt.Sprintf("a%04d", i)}, 0, ok)
		}
		a.run(job.Spec{Name: "b"}, 0, job.EndOf(errors.New("only shown by name")))
		all, err := b.Jobs(t.Context(), "")
		require.NoError(t, err)
		if len(all) != backend.PageMax+2 || all[0].Name != "b" || all[0].Runs[0].Output != "" || all[1].Name != "a0000" {
			t.Errorf("%d jobs, first %+v", len(all), all[0])
		}
	})
}

func TestFormats(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1: "0s", 1500 * time.Microsecond: "1ms", 59900 * time.Millisecond: "59s", 90 * time.Second: "1m30s",
		200 * time.Second: "3m", 2 * time.Hour: "2h", 47*time.Hour + time.Minute: "47h", 75 * time.Hour: "3d3h",
	} {
		if got := job.FormatDuration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
	now := time.Date(2026, 12, 22, 0, 14, 0, 0, time.FixedZone("CET", 3600))
	for ago, want := range map[time.Duration]string{
		10 * time.Minute: "today 00:04", time.Hour: "Mon 23:14", 7 * day: "15 Dec 00:14", 365 * day: "22 Dec 2025 00:14",
	} {
		if got := job.FormatTime(now.Add(-ago).UTC(), now); got != want {
			t.Errorf("%v ago: %s, want %s", ago, got, want)
		}
	}
}
