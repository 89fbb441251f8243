//go:build linux || darwin

package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

func TestDetachNeedsSecondLevel(t *testing.T) {
	ctx, url := t.Context(), "local://"+t.TempDir()
	use := func(url string, f func(*lockapi.Client)) {
		client, err := lockapi.Open(ctx, url, lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(ctx)
		f(client)
	}
	use(url+"?level=1", func(*lockapi.Client) {})
	use(url, func(client *lockapi.Client) { // an existing directory keeps its level
		g, err := client.Mutex("x").TryAcquire(ctx)
		require.NoError(t, err)
		_, detached := g.Detach(ctx, time.Hour)
		_, resumed := client.Resume(ctx, "lockd1.eA.000102030405060708090a0b0c0d0e0f")
		for _, err := range []error{detached, resumed} {
			require.ErrorIs(t, err, lockapi.ErrUnsupported)
			require.ErrorContains(t, err, "add ?level=2")
		}
		require.NoError(t, g.Release(ctx))
	})
	var ticket string
	use(url+"?level=2&ephemeral=true", func(client *lockapi.Client) {
		g, err := client.Mutex("x").TryAcquire(ctx)
		require.NoError(t, err)
		ticket, err = g.Detach(ctx, time.Hour)
		require.NoError(t, err)
	})
	use(url, func(client *lockapi.Client) { // the directory has had no user in between
		_, err := client.Resume(ctx, ticket)
		require.NoError(t, err)
	})
}

func TestNewDirectoryDetaches(t *testing.T) {
	ctx := t.Context()
	client, err := lockapi.Open(ctx, "local://"+t.TempDir()+"?ephemeral=true", lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	g, err := client.Mutex("x").TryAcquire(ctx)
	require.NoError(t, err)
	_, err = g.Detach(ctx, time.Hour)
	require.NoError(t, err)
}
