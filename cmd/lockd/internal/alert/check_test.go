package alert

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A holder that stays would silence every host, whatever it calls itself.
func TestTakenLockIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		other, err := lockapi.New(b, lockapi.Options{Label: "web1/7/lockd alert"})
		require.NoError(t, err)
		defer other.Close(t.Context())
		_, err = other.Mutex("alerts/ops").Acquire(t.Context())
		require.NoError(t, err)

		f := alertFlags{name: "alerts/ops", failures: 1}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // in a bubble, no client renews its lease
		defer cancel()
		err = f.run(ctx, b, io.Discard)
		require.ErrorContains(t, err, "no job was checked")
		require.Equal(t, cli.ExitNotAcquired, cli.ExitCode(err))
	})
}
