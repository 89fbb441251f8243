package leftover

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

// A recovering backend does not respond until up.
type recovering struct {
	backend.Backend
	up time.Time
}

func (r recovering) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if time.Now().Before(r.up) {
		return backend.View{}, context.DeadlineExceeded
	}
	return r.Backend.Inspect(ctx, q)
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		client, err := lockapi.New(b.Another(), lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(t.Context())
		const locks = 150 // more than a page
		for i := range locks {
			_, err := client.Mutex(fmt.Sprint(i)).WithMaxHold(30 * time.Second).Acquire(t.Context())
			require.NoError(t, err)
		}
		left, err := Await(t.Context(), b, time.Second, None)
		require.NoError(t, err)
		require.Len(t, left, locks)

		left, err = Await(t.Context(), recovering{b, time.Now().Add(25 * time.Second)}, 10*time.Second, None)
		require.NoError(t, err)
		require.Empty(t, left, "an outage uses up no patience")

		_, err = Await(t.Context(), recovering{b, time.Now().Add(time.Hour)}, time.Second, None)
		require.ErrorIs(t, err, ErrUnread, "even if no lock is held")
	})
}
