package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A name without a holder shows the waiter that has taken it.
func TestPageHasBlocker(t *testing.T) {
	who := only(t, "x")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		m.acquire(m.open("ben"), "other")
		m.request(m.open("anna"), "", api.Forever, backend.Exclusive("x"), backend.Exclusive("other"))
		v := watch(t, b, who, "x")
		defer v.Close()
		require.Equal(t, "requested by anna", next(t, v).Chosen.Requested)
	})
}
