package lockapi_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// The guide tells users to copy this example.
func TestAlertExampleSendsNoFalseAllClear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := mem.New()
		defer service.Close()
		client, err := lockapi.New(service, lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(t.Context())
		check := func() (sent string) {
			assert.NoError(t, alertOnChange(t.Context(), client, func(_ context.Context, message string) error {
				sent = message
				return nil
			}))
			return sent
		}
		assert.Contains(t, check(), "no job found")

		invoices := client.Job("billing/invoices", job.Spec{Schedule: "0 * * * *", TZ: "UTC"})
		replica, stop := context.WithCancel(t.Context())
		defer stop()
		_, err = invoices.Tick(replica, func(context.Context, lockapi.Token) error {
			stop()
			return replica.Err()
		})
		require.ErrorIs(t, err, context.Canceled)
		assert.Contains(t, check(), "billing/invoices")

		_, err = invoices.Tick(t.Context(), func(context.Context, lockapi.Token) error {
			assert.Empty(t, check(), "during the retry")
			return nil
		})
		require.NoError(t, err)
		assert.Equal(t, "jobs that need attention: []", check())
	})
}
