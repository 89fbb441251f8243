package lockapi_test

import (
	"cmp"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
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
		all, err := jobview.ByAttention(b.ListJobs(t.Context(), ""))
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

// Only Finish reports a result, and only the first.
func TestJobRuns(t *testing.T) {
	a, _, history := jobClients(t)
	ctx := t.Context()
	start := func(name string) *lockapi.Grant {
		both := a.Job(name, job.Spec{}).WithLocks(lockapi.Exclusive("y"), lockapi.Exclusive("x"))
		g, err := both.Start(ctx, lockapi.StartOptions{Try: true})
		require.NoError(t, err)
		return g
	}
	plain, err := a.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	require.NoError(t, plain.Finish(ctx, job.EndOf(nil)))
	require.NoError(t, start("y").Release(ctx))
	twice := start("y")
	require.ErrorIs(t, twice.Finish(ctx, job.End{}), lockapi.ErrInvalid)
	require.ErrorIs(t, twice.FinishAndClose(ctx, job.End{}), lockapi.ErrInvalid)
	require.NoError(t, twice.Finish(ctx, job.EndOf(errors.New("no disk"))))
	require.NoError(t, twice.Finish(ctx, job.EndOf(nil)))
	last := start("named")
	require.NoError(t, last.FinishAndClose(ctx, job.EndOf(nil)))
	if got := history(); got != "y (y): failed lost; named (y): ok; " || last.Valid() {
		t.Errorf("got %v; want the runs of both jobs, and an ended grant", got)
	}
}

// A host that cannot start the job says so, but does not spoil another host's run.
func TestReportNotStarted(t *testing.T) {
	a, b, history := jobClients(t)
	yearly := job.Spec{Schedule: "@yearly", TZ: "UTC", Window: 400 * 24 * time.Hour}
	ctx, missing := t.Context(), errors.New("not found")
	require.NoError(t, a.Job("x", yearly).ReportNotStarted(ctx, lockapi.StartOptions{}, missing))
	g, err := b.Job("x", yearly).Start(ctx, lockapi.StartOptions{})
	require.NoError(t, err)
	require.ErrorIs(t, a.Job("x", yearly).ReportNotStarted(ctx, lockapi.StartOptions{}, missing), backend.ErrNotDue)
	require.NoError(t, g.Finish(ctx, job.EndOf(nil)))
	require.ErrorIs(t, a.Job("x", yearly).ReportNotStarted(ctx, lockapi.StartOptions{}, missing), backend.ErrNotDue)
	j, err := a.InspectJob(ctx, "x")
	require.NoError(t, err)
	if got := history(); got != "x (x): ok not_started; " || j.Runs[1].Output != "not found" {
		t.Errorf("got %s%+v; want a success, and a run that did not start, with its cause", got, j)
	}
}

func TestJobErrors(t *testing.T) {
	a, _, history := jobClients(t)
	ctx := t.Context()
	_, err := a.InspectJob(ctx, "")
	require.ErrorIs(t, err, lockapi.ErrInvalid)
	for _, spec := range []job.Spec{
		{MaxRun: -1}, {Schedule: "daily"}, {Schedule: "@daily", TZ: "Europe/Atlantis"},
		{Schedule: "@daily", Window: -1}, {Schedule: "@daily", Process: &job.Process{HistoryOnly: true}}, {Attempts: 1},
		{Schedule: "@daily", Days: job.CronDays + 1}, {Schedule: "0 0 1 * MON"},
		{Schedule: "@daily", Attempts: 256}, {Schedule: "@daily", Attempts: -1},
	} {
		if spec.Schedule != "" {
			spec.TZ = cmp.Or(spec.TZ, "UTC")
		}
		spec.Process = cmp.Or(spec.Process, new(job.Process))
		_, err = a.Job("x", spec).Start(ctx, lockapi.StartOptions{Force: true}) // or a rejection registers the job
		require.ErrorIs(t, err, lockapi.ErrInvalid)
	}
	require.ErrorIs(t, a.ScheduleJob(ctx, "x", job.Spec{}), lockapi.ErrInvalid)
	require.ErrorIs(t, a.ExpectJob(ctx, "x", 401*24*time.Hour), lockapi.ErrInvalid)
	require.ErrorIs(t, a.ExpectJob(ctx, "x", 0), lockapi.ErrNoJob)
	require.ErrorIs(t, a.ForgetJob(ctx, "x"), lockapi.ErrNoJob)
	require.ErrorIs(t, a.Job("", job.Spec{}).ReportNotStarted(ctx, lockapi.StartOptions{}, err), lockapi.ErrInvalid)
	if got := history(); got != "" {
		t.Errorf("got %v; want none", got)
	}
}
