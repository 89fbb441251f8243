package alert

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/job"
)

func reportOf(t *testing.T, failures int, all ...job.Info) *jobsReport {
	r, err := newJobsReport(func(yield func(job.Info, error) bool) {
		for _, j := range all {
			j.Judged = true
			yield(j, nil)
		}
	}, failures, record{})
	require.NoError(t, err)
	return r
}

func TestProblems(t *testing.T) {
	now := time.Now()
	overdue := now.Add(-time.Hour)
	stopped := []job.Run{{End: job.End{Result: job.Stopped}, Slot: now}}
	for name, c := range map[string]struct {
		job  job.Info
		want job.State // "" if there is no problem
	}{
		"a tolerated failure":  {job.Info{State: job.StateFailed, Failures: 1, NeedsAttention: true}, ""},
		"enough failures":      {job.Info{State: job.StateFailed, Failures: 2, NeedsAttention: true}, job.StateFailed},
		"a retry":              {job.Info{State: job.StateRunning, Failures: 2}, job.StateFailed},
		"a slot left undone":   {job.Info{State: job.StateStopped, Runs: stopped}, job.StateStopped},
		"a stopped retry":      {job.Info{State: job.StateFailed, Failures: 1, Runs: stopped}, job.StateStopped},
		"hung after a failure": {job.Info{State: job.StateHung, Failures: 1, NeedsAttention: true}, job.StateHung},
		"paused":               {job.Info{State: job.StatePaused}, ""},
		"late after a tolerated failure": {
			job.Info{State: job.StateFailed, Failures: 1, NeedsAttention: true, Now: now, Deadline: overdue}, job.StateLate,
		},
	} {
		state, bad := problemOf(&c.job, 2)
		assert.Equal(t, c.want != "", bad, name)
		if bad {
			assert.Equal(t, c.want, state, name)
		}
	}
}

func TestDigestIgnoresFurtherFailures(t *testing.T) {
	digest := func(name string, failures int) string {
		return reportOf(t, 1, job.Info{Name: name, State: job.StateFailed, Failures: failures}).digest()
	}
	assert.Equal(t, digest("a", 1), digest("a", 5))
	assert.NotEqual(t, digest("a", 1), digest("b", 1))
	assert.NotEqual(t, digest("a", 0), reportOf(t, 1).digest(), "a healthy job, and no job")
}

func TestTextOfManyUnusualNames(t *testing.T) {
	var all []job.Info
	for i := range 1000 {
		name := fmt.Sprint("two\nlines <b> @c ", i, strings.Repeat("界", 400))
		all = append(all, job.Info{Name: name, State: job.StateFailed, Failures: 1})
	}
	r := reportOf(t, 1, all...)
	r.describe("", changed, record{}, false)
	lines := strings.Split(r.Text, "\n")
	require.Len(t, lines, 1000+2, "a mail names every job")
	assert.Equal(t, "1000 jobs need attention (1000 checked):", lines[0])
	assert.Less(t, len(lines[1]), 998)

	r.describe("", changed, record{}, true)
	lines = strings.Split(r.Text, "\n")
	require.Len(t, lines, chatLinesMax+3)
	assert.Contains(t, lines[chatLinesMax+1], "- and 970 more")
	assert.False(t, strings.ContainsAny(r.Text, "<>@"), r.Text)
	assert.Len(t, r.Problems, 1000)
}
