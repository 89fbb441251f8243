package lockapi_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// jobClients returns two clients of one service, and a function that lists its jobs and runs.
func jobClients(t *testing.T) (a, b *lockapi.Client, history func() string) {
	service := mem.New()
	t.Cleanup(func() { _ = service.Close() })
	for _, c := range []**lockapi.Client{&a, &b} {
		var err error
		*c, err = lockapi.New(service, lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		t.Cleanup(func() { _ = (*c).Close(t.Context()) })
	}
	return a, b, func() (text string) {
		all, err := b.Jobs(t.Context(), "")
		require.NoError(t, err)
		for _, j := range all {
			text += fmt.Sprintf("%s (%s):", j.Name, j.Lock)
			for _, r := range j.Runs {
				text += " " + string(r.Result)
			}
			text += "; "
		}
		return text
	}
}

// A job is named after its first lock by default. Only Finish reports a result, and only the first.
func TestJobRuns(t *testing.T) {
	a, _, history := jobClients(t)
	ctx := t.Context()
	start := func(locks *lockapi.All) *lockapi.Grant {
		g, err := locks.TryAcquire(ctx)
		require.NoError(t, err)
		return g
	}
	both := a.All(lockapi.Exclusive("y"), lockapi.Exclusive("x"))
	require.NoError(t, start(both).Finish(ctx, job.EndOf(nil)))
	require.NoError(t, start(both.WithJob(job.Spec{})).Release(ctx))
	twice := start(both.WithJob(job.Spec{}))
	require.NoError(t, twice.Finish(ctx, job.EndOf(errors.New("no disk"))))
	require.NoError(t, twice.Finish(ctx, job.EndOf(nil)))
	last := start(both.WithJob(job.Spec{Name: "named"}))
	require.NoError(t, a.OneShot().FinishAndClose(ctx, last, job.EndOf(nil)))
	if got := history(); got != "y (y): failed lost; named (y): ok; " || last.Valid() {
		t.Errorf("got %v; want the runs of both jobs, and an ended grant", got)
	}
}

// A host that cannot start the job says so, but does not spoil another host's run.
func TestReportNotStarted(t *testing.T) {
	a, b, history := jobClients(t)
	yearly := job.Spec{Name: "x", Schedule: "@yearly", Zone: "UTC", Within: 400 * 24 * time.Hour}
	ctx, missing := t.Context(), errors.New("not found")
	require.NoError(t, a.OneShot().ReportNotStarted(ctx, yearly, missing))
	g, err := b.Mutex("x").WithJob(yearly).TryAcquire(ctx)
	require.NoError(t, err)
	require.ErrorIs(t, a.OneShot().ReportNotStarted(ctx, yearly, missing), lockapi.ErrNotDue)
	require.NoError(t, g.Finish(ctx, job.EndOf(nil)))
	require.ErrorIs(t, a.OneShot().ReportNotStarted(ctx, yearly, missing), lockapi.ErrNotDue)
	j, err := a.Job(ctx, "x")
	require.NoError(t, err)
	if got := history(); got != "x (x): ok not_started; " || j.Runs[1].Output != "not found" {
		t.Errorf("got %s%+v; want a success, and a run that did not start, with its cause", got, j)
	}
}

func TestJobErrors(t *testing.T) {
	a, _, history := jobClients(t)
	ctx := t.Context()
	_, err := a.Job(ctx, "")
	require.ErrorIs(t, err, lockapi.ErrInvalid)
	for _, spec := range []job.Spec{
		{MaxRun: -1}, {Force: true}, {Schedule: "daily"}, {Schedule: "@daily", Zone: "Europe/Atlantis"},
		{Schedule: "@daily", Within: -1}, {Schedule: "@daily", HistoryOnly: true}, {Attempts: 1},
		{Schedule: "@daily", Days: job.CronDays + 1}, {Schedule: "0 0 1 * MON"},
	} {
		spec.Manual = true // so that no rejection registers the job
		_, err = a.Mutex("x").WithJob(spec).TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrInvalid)
	}
	require.ErrorIs(t, a.ScheduleJob(ctx, job.Spec{Name: "x"}), lockapi.ErrInvalid)
	require.ErrorIs(t, a.ExpectJob(ctx, "x", 401*24*time.Hour), lockapi.ErrInvalid)
	require.ErrorIs(t, a.ExpectJob(ctx, "x", 0), lockapi.ErrNotHeld)
	require.ErrorIs(t, a.ForgetJob(ctx, "x"), lockapi.ErrNotHeld)
	require.ErrorIs(t, a.OneShot().ReportNotStarted(ctx, job.Spec{}, err), lockapi.ErrInvalid)
	if got := history(); got != "" {
		t.Errorf("got %v; want none", got)
	}
}
