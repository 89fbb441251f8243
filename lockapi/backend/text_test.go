package backend_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Programs log these errors, and nodes send their text to the Python and JavaScript clients.
func TestErrorsShowOtherClientsTextSafely(t *testing.T) {
	const text = "a\nb\x1b\u202e"
	party := api.Party{Label: text, Owner: text}
	for _, err := range []error{
		&backend.DeadlockError{Cycle: []api.Link{{Name: text, Waiter: party, Blocker: party}}},
		&backend.LimitError{Limit: api.LimitName, Identity: text},
		backend.NewTickError(api.TickResult{Verdict: api.TickExhausted, Cause: text}),
	} {
		require.Contains(t, err.Error(), "a\ufffdb\ufffd\ufffd")
		require.NotRegexp(t, "a\nb|\x1b|\u202e", err.Error())
	}
}
