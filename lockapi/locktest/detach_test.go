package locktest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/locktest"
)

func TestLoseEndsADetachedLockAndItsWorker(t *testing.T) {
	inAndOutOfBubble(t, func(t *testing.T) {
		locks := locktest.New(t)
		request, worker := locks.Client(), locks.Client()
		for _, isResumed := range []bool{false, true} {
			ticket, err := acquire(t, request.Mutex("x").TryAcquire).Detach(t.Context(), time.Hour)
			require.NoError(t, err)
			var g *lockapi.Grant
			if isResumed {
				g, err = worker.Resume(t.Context(), ticket)
				require.NoError(t, err)
			}
			locks.Lose("x")
			require.True(t, g == nil || !g.Valid())
			_, err = worker.Resume(t.Context(), ticket)
			require.ErrorIs(t, err, lockapi.ErrHoldEnded)
		}
	})
}
