package backendtest

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// Run tests a backend. open returns a backend and closes it with t.Cleanup. The backend may already
// have other locks.
func Run(t *testing.T, open func(t *testing.T) backend.Backend) { RunWith(t, open, Options{}) }

// Options configure RunWith. The zero value is what Run uses.
type Options struct {
	// Storybook runs the subtest of one storybook, and calls replay with a backend of its choice.
	// Nil means a parallel subtest on the backend that all clauses share.
	//
	// A book states which clients are connected, so its replay fails after a reconnect. If a slow
	// host can cause one, replay the books in virtual time.
	Storybook func(t *testing.T, replay func(*testing.T, backend.Backend))
}

// RunWith is Run with options.
func RunWith(t *testing.T, open func(t *testing.T) backend.Backend, o Options) {
	const storybooks = "storybooks"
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
		{storybooks, storyClauses()},
		{"stress", stressClauses()},
	} {
		t.Run(subject.name, func(t *testing.T) {
			for _, c := range subject.clauses {
				t.Run(c.says, func(t *testing.T) {
					if subject.name == storybooks && o.Storybook != nil {
						o.Storybook(t, c.check)
						return
					}
					t.Parallel()
					c.check(t, b)
				})
			}
		})
	}
	t.Run("close", func(t *testing.T) { closeBackend(t, open(t)) })
	t.Run("close while calls are in flight", func(t *testing.T) { closeInFlight(t, open(t)) })
}
