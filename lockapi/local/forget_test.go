//go:build linux || darwin

package local

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

func TestValueNeedsConsentToItsLoss(t *testing.T) {
	url := "local://" + t.TempDir()
	hold := func(url, name string) *lockapi.Grant {
		client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, client.Close(context.Background())) })
		g, err := client.Mutex(name).Acquire(t.Context())
		require.NoError(t, err)
		return g
	}
	g := hold(url, "x")
	err := g.Store(t.Context(), "v")
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
	assert.Regexp(t, "DataDir.*ephemeral=true", err)
	assert.NoError(t, g.StoreEphemeral(t.Context(), "v"))
	assert.NoError(t, hold(url+"?ephemeral=true", "y").Store(t.Context(), "v"))
	_, err = lockapi.Open(t.Context(), url+"?ephemeral=", lockapi.Options{})
	assert.ErrorIs(t, err, lockapi.ErrInvalid)
}

func TestAttemptsHoldAcrossAReboot(t *testing.T) {
	// The slot began two minutes ago. Its window is open for an hour.
	slot := time.Now().UTC().Add(-2 * time.Minute)
	unlimited := job.Spec{Schedule: slot.Format("4 15 * * *"), TZ: "UTC", Window: time.Hour}
	limited := unlimited
	limited.Attempts = 1
	work := func(context.Context, lockapi.Token) error { return nil }

	for name, test := range map[string]struct {
		uptime  time.Duration
		lastUse time.Time // of the directory in an earlier boot; zero if it is new
		wantRun bool
	}{
		"a new directory, as in /run":      {uptime: time.Minute},
		"the slot began after the boot":    {uptime: time.Hour, wantRun: true},
		"the directory was used meanwhile": {uptime: time.Hour, lastUse: time.Now()},
		"the slot is older than the reset": {uptime: time.Hour, lastUse: time.Now().Add(-2 * time.Hour), wantRun: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if !test.lastUse.IsZero() {
				b := mustOpen(t, dir)
				b.control.boot[0]++
				b.control.reserved.Store(tokenAt(test.lastUse))
				require.NoError(t, b.Close())
			}
			b := mustOpen(t, dir)
			b.uptime = func() api.Instant { return api.Instant(test.uptime) }
			client, err := lockapi.New(b, lockapi.Options{})
			require.NoError(t, err)
			defer client.Close(t.Context())

			ran, err := client.Job("invoices", limited).Tick(t.Context(), work)
			require.Equal(t, test.wantRun, ran, err)
			if !ran {
				assert.ErrorIs(t, err, lockapi.ErrNotRun)
				assert.ErrorContains(t, err, "--force")
			}
			ran, err = client.Job("invoices", limited).Force(t.Context(), work)
			assert.True(t, ran, err)
			ran, err = client.Job("report", unlimited).Tick(t.Context(), work)
			assert.True(t, ran, err)
		})
	}
}

//fault:local-accepts-what-it-forgets
//fault:place-accepts-what-it-forgets
func TestDetachNeedsConsentToItsLoss(t *testing.T) {
	client, err := lockapi.Open(t.Context(), "local://"+t.TempDir(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	g, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	_, err = g.Detach(t.Context(), time.Hour)
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
	assert.ErrorContains(t, err, "ephemeral=true")
	assert.True(t, g.Valid())
}
