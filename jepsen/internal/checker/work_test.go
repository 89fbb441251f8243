package checker_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

func TestLockOutlastsWork(t *testing.T) {
	var (
		closed   = history.Work{Stopped: 10, Held: 19, To: 20, Expiry: 15}
		retained = history.Work{Stopped: 10, Lost: true, Held: 19, To: 20, Expiry: 24}
		unseen   = history.Work{Stopped: 10, Lost: true, Held: 5, To: 20, Expiry: 10}
		expired  = history.Work{Stopped: 10, Lost: true, Held: 12, Gone: 15, To: 20, Expiry: 10}
		released = history.Work{Stopped: 10, Lost: true, Held: 12, Gone: 15, To: 20, Expiry: 24}
		leaked   = history.Work{Stopped: 10, Lost: true, Held: 19, To: 20, Expiry: 24, Leaked: true}
		untold   = history.Work{Held: 19, To: 20, Expiry: 24}
	)
	for name, c := range map[string]struct {
		works []history.Work
		want  verdict.Verdict
	}{
		"the service may expire a lock": {[]history.Work{closed, retained, expired}, verdict.Pass},
		"the session has survived":      {[]history.Work{closed, retained, released}, verdict.Violated},
		"a lock is never released":      {[]history.Work{closed, retained, leaked}, verdict.Violated},
		"no lock outlasts a lease":      {[]history.Work{closed, expired, unseen}, verdict.Undecided},
		"no lock outlasts a close":      {[]history.Work{retained, untold}, verdict.Undecided},
		"no work":                       {nil, verdict.Undecided},
	} {
		assert.Equal(t, c.want, checker.LockOutlastsWork(c.works, true).Verdict, name)
	}
	assert.Equal(t, verdict.Pass, checker.LockOutlastsWork([]history.Work{closed}, false).Verdict, "without outages")
}

func TestGracePeriod(t *testing.T) {
	const grace = history.GracePeriod
	closed := history.Work{Stopped: 10, Held: 19, To: 20, Expiry: 15}
	for name, c := range map[string]struct {
		work history.Work
		want verdict.Verdict
	}{
		"released in time":    {history.Work{Valid: 5, Seen: 10, Held: 20, Gone: grace + 5}, verdict.Pass},
		"no read saw it kept": {history.Work{Valid: 5, Seen: 10, Gone: grace + 5}, verdict.Undecided},
		"released too early":  {history.Work{Valid: 5, Seen: 10, Gone: grace + 4}, verdict.Violated},
		"the loss is unseen":  {history.Work{Gone: grace + 20}, verdict.Violated},
		"never released":      {history.Work{Valid: 5, Seen: 10, Overstayed: true}, verdict.Violated},
	} {
		c.work.Expiry = 2 * grace
		assert.Equal(t, c.want, checker.LockOutlastsWork([]history.Work{closed, c.work}, true).Verdict, name)
	}
}
