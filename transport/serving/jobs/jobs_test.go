package jobs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// countedQueries is a backend that counts its queries.
type countedQueries struct {
	backend.Backend
	queries int
}

func (b *countedQueries) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	b.queries++
	return b.Backend.Inspect(ctx, q)
}

// unrestricted returns a client of a node without a policy.
func unrestricted(t *testing.T) *access.Caller {
	authorizer, err := access.Open(access.Options{})
	require.NoError(t, err)
	return authorizer.Caller("test", nil, nil)
}

// withJobs runs a test in virtual time. run starts a job, and finishes it unless result is Running.
func withJobs(t *testing.T, test func(r *Reader, b *countedQueries, run func(string, job.Spec, job.Result))) {
	synctest.Test(t, func(t *testing.T) {
		machine := mem.New()
		defer machine.Close()
		client, err := lockapi.New(machine.Another(), lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		defer client.Close(t.Context())
		b := &countedQueries{Backend: machine}
		test(NewReader(b), b, func(name string, spec job.Spec, result job.Result) {
			grant, err := client.Job(name, spec).Start(t.Context(), lockapi.StartOptions{})
			require.NoError(t, err)
			if result != job.Running {
				require.NoError(t, grant.Finish(t.Context(), job.End{Result: result}))
			}
		})
	})
}

// A job whose only schedule was rejected has no deadline, and must still reach the alerts.
func TestRejectedJobIsReported(t *testing.T) {
	anyone := accesstest.Open(t, "identities: []\nanyone: [{prefix: '', rights: [read]}]\n").Anonymous("test")
	withJobs(t, func(r *Reader, b *countedQueries, run func(string, job.Spec, job.Result)) {
		ctx := context.Background()
		run("fine", job.Spec{Schedule: "@daily", TZ: "UTC"}, job.OK)
		client, err := lockapi.New(b.Backend.(*mem.Backend).Another(), lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(ctx)
		_, err = client.Job("typo", job.Spec{Schedule: "at dawn", TZ: "UTC"}).Tick(ctx, nil)
		require.ErrorIs(t, err, lockapi.ErrInvalid)

		diagnosed := r.Problems(ctx).Refused
		require.Len(t, diagnosed, 1)
		require.Equal(t, "typo", diagnosed[0].Job)
		gauges := r.Metrics(ctx, anyone).ByName["typo"]
		require.True(t, gauges.Misconfigured, "got %+v", gauges)
		require.WithinDuration(t, time.Now(), gauges.Deadline, 0)
	})
}

func TestJobMetrics(t *testing.T) {
	app := accesstest.Open(t, fmt.Sprintf(
		"identities: [{name: app, auth-tokens: [%s], rules: [{prefix: app/, rights: [read]}]}]\n",
		access.HashAuthToken("app"),
	)).Anonymous("test").With("app")
	withJobs(t, func(r *Reader, _ *countedQueries, run func(string, job.Spec, job.Result)) {
		const every, late = 8 * time.Hour, 16 * time.Hour
		start := time.Now().UTC()
		run("app/ok", job.Spec{Schedule: job.Every(every), TZ: "UTC"}, job.OK)
		run("app/failed", job.Spec{Schedule: job.Every(every), TZ: "UTC"}, job.Failed)
		run("app/hung", job.Spec{Schedule: job.Every(every), TZ: "UTC", MaxRun: time.Minute}, job.Running)
		run("app/no deadline", job.Spec{}, job.Failed)
		run("secret", job.Spec{Schedule: job.Every(every), TZ: "UTC"}, job.OK)
		time.Sleep(time.Hour / 2) // within the TTL: in virtual time, the client does not renew
		m, deadline := r.Metrics(t.Context(), app), start.Add(late)
		if m.Total != 5 || m.NeedAttention != 3 || m.Hidden != 1 || !maps.Equal(m.ByName, map[string]Gauges{
			"app/ok":     {LastSuccess: start, Deadline: deadline},
			"app/failed": {Deadline: start.Add(every), Failures: 1},
			"app/hung":   {Deadline: deadline, Running: true, Hung: true},
		}) {
			t.Errorf("got %+v; want the totals, and gauges for the readable jobs", m)
		}
		time.Sleep(late)
		if m := r.Metrics(t.Context(), app); m.NeedAttention != 5 {
			t.Errorf("all jobs are late: %+v", m)
		}
	})
}

// A small list is always current. A large one is scanned once for all readers, and not for long.
func TestJobScanIsShared(t *testing.T) {
	withJobs(t, func(r *Reader, b *countedQueries, run func(string, job.Spec, job.Result)) {
		who := unrestricted(t)
		first := func() (name string, total int) {
			page, err := r.List(t.Context(), who, "", 0, 1)
			require.NoError(t, err)
			return slices.Collect(page.Jobs)[0].Name, page.Total
		}
		const many = backend.PageMax + 1
		for i := range many {
			run(fmt.Sprint(i), job.Spec{}, job.OK)
			if i < 2 {
				if _, total := first(); total != i+1 {
					t.Errorf("%d of %d jobs are listed", total, i+1)
				}
			}
		}
		b.queries = 0
		for range 10 {
			if _, total := first(); total != many || r.Metrics(t.Context(), who).Total != many {
				t.Errorf("%d of %d jobs are listed", total, many)
			}
		}
		if b.queries != 2 {
			t.Errorf("%d queries for two pages", b.queries)
		}
		run("last", job.Spec{}, job.Failed)
		time.Sleep(time.Second)
		if name, _ := first(); name != "last" {
			t.Errorf("%q precedes the job that failed", name)
		}
	})
}

// A jobBackend has jobs that all use the lock "secret".
type jobBackend struct{ backend.Backend }

func (jobBackend) Inspect(_ context.Context, q backend.Query) (v backend.View, _ error) {
	if !q.Stale {
		return v, backend.ErrUnavailable // there is no leader
	}
	for _, name := range []string{"a0", "a1", "a2", "a3", "b"} {
		v.Jobs = append(v.Jobs, api.JobView{Job: &api.Job{Name: name, Lock: "secret", Expect: api.Hour}})
	}
	return v, nil
}

func TestJobPageIsFilteredAndRedacted(t *testing.T) {
	r := NewReader(jobBackend{})
	restricted := accesstest.Open(t, "identities: []\nanyone: [{prefix: a, rights: [read]}]\n").Anonymous("test")
	for prefix, who := range map[string]*access.Caller{"": restricted, "a": unrestricted(t)} {
		page, err := r.List(t.Context(), who, prefix, 1, 2)
		require.NoError(t, err)
		jobs := slices.Collect(page.Jobs)
		if page.Total != 4 || len(jobs) != 2 || jobs[0].Name != "a1" || (jobs[0].Lock == "") != (who == restricted) {
			t.Errorf("prefix %q: %+v of %d", prefix, jobs, page.Total)
		}
	}
}

// The right to read a job reveals nothing about a lock of another name.
func TestRedactJobs(t *testing.T) {
	app := accesstest.Open(t, "identities: []\nanyone: [{prefix: app/, rights: [read]}]\n").Anonymous("test")
	shared := &api.Job{Name: "app/job", Lock: "secret"}
	all := []api.JobView{{Job: shared, LockNow: api.LockView{Holds: 1}}, {Job: &api.Job{Name: "app/b", Lock: "app/b"}}}
	Redact(app, all)
	if all[0].Lock != "" || all[0].LockNow.Holds != 0 || all[1].Lock == "" || shared.Lock == "" {
		t.Errorf("got %+v; want only the unreadable lock redacted, in a copy", all)
	}
}

func TestProblemOmitsTheHolderOfTheLock(t *testing.T) {
	var p Problems
	p.add(job.Info{Name: "j", Problem: "rejected", Pause: &job.Pause{Who: "a secret holder"}})
	p.add(job.Info{Name: "j", TZProblem: "old"})
	require.Equal(t, Problems{Refused: []Problem{{"j", "rejected"}}, StaleZones: []Problem{{"j", "old"}}}, p)
}

func TestOnlyJudgedJobsCount(t *testing.T) {
	who := unrestricted(t)
	withJobs(t, func(r *Reader, _ *countedQueries, run func(string, job.Spec, job.Result)) {
		run("import", job.Spec{}, job.OK)
		run("deploy", job.Spec{Process: &job.Process{HistoryOnly: true}}, job.OK)
		page, err := r.List(context.Background(), who, "", 0, 10)
		require.NoError(t, err)
		require.Equal(t, 1, page.Total)
		require.Equal(t, 1, r.Metrics(context.Background(), who).Total)
	})
}
