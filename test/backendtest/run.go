package backendtest

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// Run tests a backend. open returns a backend and closes it with t.Cleanup. The backend may already
// have other locks.
func Run(t *testing.T, open func(t *testing.T) backend.Backend) {
	b := open(t)
	for _, subject := range []struct {
		name    string
		clauses []clause
	}{
		{"commands", commandClauses()},
		{"sessions", sessionClauses()},
		{"events", eventClauses()},
		{"queues", queueClauses()},
		{"mutexes", mutexClauses()},
		{"readers", readerClauses()},
		{"permits", permitClauses()},
		{"several names", severalClauses()},
		{"tokens", tokenClauses()},
		{"deadlines of holds", holdClauses()},
		{"deadlocks", deadlockClauses()},
		{"conversions", conversionClauses()},
		{"some of several names", choiceClauses()},
		{"values", valueClauses()},
		{"recalls", recallClauses()},
		{"detached locks", detachClauses()},
		{"who is in the way", blockerClauses()},
		{"what happens", watchClauses()},
		{"waiting in the background", pendingClauses()},
		{"limits", limitClauses()},
		{"inspection", inspectClauses()},
		{"ends", endClauses()},
		{"storybooks", storyClauses()},
		{"stress", stressClauses()},
	} {
		t.Run(subject.name, func(t *testing.T) {
			for _, c := range subject.clauses {
				t.Run(c.says, func(t *testing.T) {
					t.Parallel()
					c.check(t, b)
				})
			}
		})
	}
	t.Run("close", func(t *testing.T) { closeBackend(t, open(t)) })
	t.Run("close while calls are in flight", func(t *testing.T) { closeInFlight(t, open(t)) })
}
