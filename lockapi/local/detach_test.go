//go:build linux || darwin

package local

import (
	"context"
	"errors"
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

// A new directory has the previous release's level, at which only a worker can end a ticket.
func TestTicketsAtLevelTwo(t *testing.T) {
	ctx, errBroker := t.Context(), errors.New("the broker is down")
	client, err := lockapi.Open(ctx, "local://"+t.TempDir()+"?ephemeral=true&level=2", lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	var ticket string
	handOff := func(g *lockapi.Grant, failure error) error {
		return g.HandOff(ctx, time.Hour, func(_ context.Context, enqueued string) error {
			ticket = enqueued
			return failure
		})
	}
	for _, failure := range []error{errBroker, nil} {
		g, err := client.Mutex("x").TryAcquire(ctx)
		require.NoError(t, err)
		require.Equal(t, failure, handOff(g, failure))
	}
	worker, err := client.Resume(ctx, ticket)
	require.NoError(t, err)
	reader, err := client.RWMutex("r").RAcquire(ctx)
	require.NoError(t, err)
	_, limited := client.ResumeFor(ctx, ticket, time.Hour)
	for _, err := range []error{handOff(worker, nil), handOff(reader, nil), limited} {
		require.ErrorIs(t, err, lockapi.ErrUnsupported)
		require.ErrorContains(t, err, "add ?level=3")
	}

	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, client.Discard(brief, ticket), lockapi.ErrUnknown)
	require.Equal(t, errBroker, worker.Do(ctx, func(context.Context, lockapi.Token) error { return errBroker }))
	_, err = client.Mutex("x").Acquire(ctx) // once the discard has gone on by itself
	require.NoError(t, err)
}
