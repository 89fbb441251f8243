//go:build linux

package suite

import (
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// commonFaults are those that every deployment meets. They leave clients time to get locks.
var commonFaults = []string{
	"leader-kill", "follower-kill", "all-kill", "rolling-restart", "follower-pause", "leader-pause",
	"leader-partition", "server-partition", "leader-isolation", "server-isolation", testbed.PowerFailure,
}

// background has the operator, and the clients whose libraries can release in the background.
func background() cluster {
	return cluster{
		clients: traced{
			only:  "^lockapi(, (upgraded|nested|any|next|a job).*)?$|Python|JavaScript|operator",
			flags: []string{"-background-release"}, tallies: probeTallies,
		},
		faults: commonFaults, nodeSessions: true,
	}
}

// probeTallies counts how often each library was checked for seeing its own release.
func probeTallies(trace *history.Trace) (all []tally) {
	for _, by := range []string{"lockapi", "Python, threads", "Python, asyncio", "JavaScript"} {
		all = append(all, tally{what: "tries or reads after a release by " + by, count: trace.Probes[by]})
	}
	return all
}
