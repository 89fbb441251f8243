//go:build linux

package localbed

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

// An inspection shows a holder whose lock passes on before its process is killed. That is correct
// only for a waiter that has left its grant uncollected for the TTL.
func TestLockPassesOnBeforeAKill(t *testing.T) {
	const late = int64(2 * ttl)
	const early = int64(ttl / 2)
	wants := []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
	tried := history.Op{Kind: history.Acquire, Session: 1, Owner: "a", Wants: wants, Call: 3, Status: history.Unknown}
	waiting := tried
	waiting.Wait = int64(time.Second)
	holding := waiting
	holding.Status, holding.Return, holding.Grant, holding.Tokens = history.OK, 4, 1, []uint64{1}

	for name, c := range map[string]struct {
		acquire history.Op
		killed  int64
		want    verdict.Verdict
	}{
		"a waiter after the TTL":  {waiting, late, verdict.Pass},
		"a waiter within the TTL": {waiting, early, verdict.Violated},
		"a try":                   {tried, late, verdict.Violated},
		"a holder":                {holding, late, verdict.Violated},
	} {
		t.Run(name, func(t *testing.T) {
			var trial Trial
			trial.add(&process{number: 1}, history.History{
				{Kind: history.Open, Session: 1, Call: 1, Return: 2, Status: history.OK},
				c.acquire,
			}, c.killed, c.killed+1)
			trial.add(&process{number: 2}, history.History{
				{Kind: history.Open, Session: 2, Call: 1, Return: 2, Status: history.OK},
				{
					Kind: history.Inspect, Name: "x", Call: 5, Return: 6, Status: history.OK,
					Holders: []history.Holder{{Session: 1, Owner: "a", Mode: history.Exclusive, Token: 1}},
				},
				{
					Kind: history.Acquire, Session: 2, Owner: "b", Wants: wants, Call: c.killed - 2, Return: c.killed - 1,
					Status: history.OK, Grant: 2, Tokens: []uint64{2},
				},
			}, 2*late, 2*late+1)
			require.NoError(t, trial.History.Validate())
			require.Equal(t, c.want, jepsen.Check(trial.History, time.Minute).Verdict)
		})
	}
}
