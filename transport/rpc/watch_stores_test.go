package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// An observer of 0.2.0 polls every second unless its watch confirms that it reports stores.
func TestWatchConfirmsStores(t *testing.T) {
	machine := mem.New()
	t.Cleanup(func() { machine.Close() })
	_, conn := serve(t, machine, service.Options{})
	for _, wanted := range []bool{false, true} {
		ctx := wire.Hint(t.Context(), wire.StoresKey, wanted)
		watch, err := lockdv1.NewLockdClient(conn).Watch(ctx, &lockdv1.WatchRequest{})
		require.NoError(t, err)
		first, err := watch.Recv()
		require.NoError(t, err)
		require.Equal(t, wanted, first.GetStores())
	}
}
