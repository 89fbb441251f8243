package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

func TestKeyedAcquireReturnsItsQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		a, err := New(b, Options{})
		require.NoError(t, err)
		defer a.Close(t.Context())
		_, err = a.Acquire(t.Context(), Request{
			For: Beneficiary{Identity: "i"}, Specs: []api.LockSpec{backend.Exclusive("x")}, MaxHold: time.Hour,
			Key: backend.NewNonce(),
		})
		if err != nil || len(a.keyed)+len(a.perIdentity) != 0 {
			t.Errorf("%v; still counted: %v, %v", err, a.keyed, a.perIdentity)
		}
	})
}
