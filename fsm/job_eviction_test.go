package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// smallHistory is room for about twenty jobs with one run each.
const smallHistory = 20_000

// A client that invents names loses its own history, and nothing that decides whether a job runs.
func TestJobEviction(t *testing.T) {
	s := New()
	modest, greedy := newJobHost(s, "modest"), newJobHost(s, "greedy")
	modest.run("small", 0, runFailed)
	modest.run("fine", 0, runOK)
	greedy.run("nightly", api.Hour, runFailed)
	greedy.run("nightly", api.Hour, runFailed)
	greedy.run("nightly", api.Hour, runOK)
	large := api.RunEnd{Result: api.RunFailed, Output: strings.Repeat("x", api.RunOutputSizeMax)}
	const invented = jobs.BytesMax / 750 // a job takes more bytes than that
	for i := range invented {
		greedy.run(fmt.Sprint("build/", i), 0, large)
	}
	require.NoError(t, s.Check())
	require.Greater(t, s.jobTable.Bytes(), jobs.BytesMax-2*api.RunOutputSizeMax)
	require.Less(t, len(snapshot(t, s)), jobs.BytesMax)
	wantPrinted(t, "F o true F", modest.results("small"), modest.results("fine"), s.job("build/0") == nil,
		greedy.results(fmt.Sprint("build/", invented-1)))
	s.jobTable.BytesMax = 0
	modest.run("another", 0, runOK)
	wantPrinted(t, "1 fo not_due <nil>", s.jobs.Len(), greedy.results("nightly"),
		greedy.start("nightly", api.Hour, api.Exclusive).Status, s.Check())
}

func TestSuccessesEvictNoAlarm(t *testing.T) {
	for _, c := range []struct {
		by       string
		identity func(int) string
		want     string
	}{
		{"the same identity", func(int) string { return "web" }, "FF"},
		{"many smaller identities", func(i int) string { return fmt.Sprint(i) }, "f"},
	} {
		s := New()
		s.jobTable.BytesMax = smallHistory
		h := newJobHost(s, "web")
		for range 2 {
			h.run("import", 0, runFailed)
			h.run("sync", 0, runFailed)
		}
		for i := range 100 {
			newJobHost(s, c.identity(i)).run(fmt.Sprint("once/", i), 0, runOK)
		}
		require.NotNil(t, s.job("import"), c.by)
		require.Equal(t, c.want, h.results("import"), c.by)
		require.NoError(t, s.Check())
	}
}

func TestEvictionKeepsRunningRuns(t *testing.T) {
	for _, expect := range []api.Duration{0, api.Hour} {
		h := newJobHost(New(), "web")
		h.s.jobTable.BytesMax = 0
		h.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: "x", Action: api.JobExpect, Expect: expect}})
		first := h.start("x", 0, api.Shared)
		h.start("x", 0, api.Shared)
		h.do(api.Command{Op: api.OpRelease, Grant: first.Grant, Job: &api.JobReport{End: runFailed}})
		require.NotNil(t, h.s.job("x"))
		require.Equal(t, "fr", h.results("x"))
		require.NoError(t, restored(t, h.s).Check())
	}
}

// A stop that has left a slot undone is an alarm too.
func TestEvictionKeepsTheLatestStop(t *testing.T) {
	h := newJobHost(New(), "web")
	h.s.jobTable.BytesMax = 0
	h.run("x", api.Hour, api.RunEnd{Result: api.RunStopped})
	require.Equal(t, "s", h.results("x"))
}

func TestRunningRunsAreBounded(t *testing.T) {
	s := New()
	greedy, modest := newJobHost(s, "greedy"), newJobHost(s, "modest")
	allowed := quota.Share(0, quota.RunsMax)
	for i := range allowed + 1 {
		require.Equal(t, api.StatusOK, greedy.start(fmt.Sprint(i), 0, api.Exclusive).Status)
	}
	require.Equal(t, allowed, s.jobs.Len())
	greedy.start("nightly", api.Hour, api.Exclusive)
	modest.start("small", 0, api.Exclusive)
	wantPrinted(t, "r r <nil>", greedy.results("nightly"), modest.results("small"), s.Check())
}

// A deadline makes room for a run beyond the quota, but only while the job has it.
func TestBriefDeadlinesDoNotEvadeTheQuota(t *testing.T) {
	s := New()
	greedy, modest := newJobHost(s, "greedy"), newJobHost(s, "modest")
	for i := range quota.RunsMax {
		name := fmt.Sprint(i)
		greedy.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Hour}})
		require.Equal(t, api.StatusOK, greedy.start(name, 0, api.Exclusive).Status)
		greedy.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect}})
	}
	modest.run("import", 0, runFailed)
	require.NotNil(t, s.job("import"), "another client's failure is recorded")
	require.Equal(t, quota.Share(0, quota.RunsMax), s.quotas.Total(quota.Runs))
	require.NoError(t, s.Check())
	require.NoError(t, restored(t, s).Check())
}
