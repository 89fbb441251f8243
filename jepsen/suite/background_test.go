//go:build root

package suite_test

import (
	"cmp"
	"context"

	"github.com/lockd-io/lockd/jepsen/history"
)

// backgroundClients selects the clients whose libraries can release in the background, and the
// operator.
const backgroundClients = "^lockapi(, (upgraded|nested|any|next|a prefix|a job).*)?$|Python|JavaScript|operator"

// startBackground is startClients for the workload "background".
func (run *trial) startBackground() func(context.Context) clientResult {
	cmd := run.togetherCommand("-background-release")
	cmd.Args = append(cmd.Args, "-only", cmp.Or(*clients, backgroundClients)) // the last one counts
	return run.startTraced(cmd)
}

// probeTallies counts how often each library was checked for seeing its own release.
func probeTallies(trace *history.Trace) (all []tally) {
	for _, by := range []string{"lockapi", "Python, threads", "Python, asyncio", "JavaScript"} {
		all = append(all, tally{what: "tries or reads after a release by " + by, count: trace.Probes[by]})
	}
	return all
}
