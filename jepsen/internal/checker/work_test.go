package checker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

func TestLockOutlastsWork(t *testing.T) {
	const later = int64(time.Minute)
	var (
		closed   = history.Work{Stopped: 10, Held: 19, To: 20, Expiry: 15}
		revived  = history.Work{Stopped: 10, Lost: true, Failed: 10, Passed: 19, Held: 19, To: 20, Expiry: 24}
		revoked  = history.Work{Cut: 4, Valid: 5, Passed: 5, Failed: 10, Revoked: 12, Gone: 13, Unaware: later, Expiry: later}
		retained = history.Work{Stopped: 10, Lost: true, Failed: 10, Passed: 5, Held: 19, To: 20, Expiry: 24}
		unread   = history.Work{Stopped: 10, Lost: true, Failed: 10, Passed: 19, Held: 5, To: 20, Expiry: 10}
		untold   = history.Work{Held: 19, To: 20, Expiry: 24}
		informed = history.Work{Cut: 4, Valid: 5, Passed: 5, Failed: 10, Revoked: 12, Gone: 13, Unaware: 14}
	)
	for name, c := range map[string]struct {
		works []history.Work
		want  verdict.Verdict
	}{
		"all evidence":             {[]history.Work{closed, revived, revoked}, verdict.Pass},
		"no lock outlasts a lease": {[]history.Work{closed, unread, revoked}, verdict.Undecided},
		"no lock outlasts a close": {[]history.Work{untold, revived, revoked}, verdict.Undecided},
		"no grant is revived":      {[]history.Work{closed, retained, revoked}, verdict.Undecided},
		"no event is late enough":  {[]history.Work{closed, revived, informed}, verdict.Undecided},
		"no work":                  {nil, verdict.Undecided},
	} {
		assert.Equal(t, c.want, checker.LockOutlastsWork(c.works, true).Verdict, name)
	}
	assert.Equal(t, verdict.Pass, checker.LockOutlastsWork([]history.Work{closed}, false).Verdict, "without outages")
}

func TestOneWork(t *testing.T) {
	const grace, leader = history.GracePeriod, "election"
	type result = checker.WorkResult
	for name, c := range map[string]struct {
		work    history.Work // its first check fails between 5 and 10
		finding string
		counts  result
	}{
		"the service expires it":     {work: history.Work{Gone: 3 * grace}, counts: result{Expired: 1}},
		"its client frees it":        {work: history.Work{Gone: 15}, finding: "freed by its client"},
		"even after a grace period":  {work: history.Work{Gone: grace + 20}, finding: "freed by its client"},
		"it outlasts a grace period": {work: history.Work{Held: grace + 11}, counts: result{Retained: 1}},
		"its loss is not reported":   {work: history.Work{Succeeded: true}, finding: "reported as a success"},
		"it is never released":       {work: history.Work{Leaked: true}, finding: "never released"},

		"a leader resigns": {
			work: history.Work{Form: leader, Held: 20, Gone: grace + 5}, counts: result{Resigned: 1},
		},
		"no read saw its grace":    {work: history.Work{Form: leader, Gone: grace + 5}},
		"a leader resigns early":   {work: history.Work{Form: leader, Gone: grace + 4}, finding: "freed by its client"},
		"a leader never resigns":   {work: history.Work{Form: leader, Overstayed: true}, finding: "not released"},
		"a leader is revived":      {work: history.Work{Form: leader, Passed: 11}, finding: "told to stop"},
		"a job is revived":         {work: history.Work{Form: "job", Passed: 11}, finding: "told to stop"},
		"it is revived":            {work: history.Work{Passed: 11}, counts: result{Revived: 1}},
		"it is revived, but ended": {work: history.Work{Gone: 3 * grace, Passed: 4 * grace}, finding: "passed a check"},

		"a revoke frees it":        {work: history.Work{Cut: 4, Revoked: 12, Gone: 13}},
		"it is freed before that":  {work: history.Work{Gone: 3, Cut: 4, Revoked: 12}, finding: "freed by its client"},
		"it is revived after that": {work: history.Work{Cut: 4, Revoked: 12, Passed: 13}, finding: "after its revoke"},
		"a renewal can precede it": {work: history.Work{Cut: 6, Revoked: 12, Passed: 13}, counts: result{Revived: 1}},
	} {
		c.work.Valid, c.work.Failed, c.work.Expiry = 5, 10, 2*grace
		got := checker.LockOutlastsWork([]history.Work{c.work}, true)
		if c.finding == "" {
			c.counts.Verdict = verdict.Undecided
			assert.Equal(t, c.counts, got, name)
		} else if assert.Equal(t, verdict.Violated, got.Verdict, name) {
			assert.Contains(t, got.Findings[0].What, c.finding, name)
		}
	}
	untold := history.Work{Form: leader, Gone: grace + 20, Expiry: 2 * grace}
	assert.Equal(t, verdict.Violated, checker.LockOutlastsWork([]history.Work{untold}, true).Verdict)
}
