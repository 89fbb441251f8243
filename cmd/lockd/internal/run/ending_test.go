package run

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// A client can need several dials to find the fleet's last replica, which waits for its release.
func TestReleaseReachesTheLastReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reachableAt time.Time
		b := newFakeService(t, fault{before: func(api.Command) error {
			if time.Now().Before(reachableAt) {
				return lockapi.ErrUnavailable
			}
			return nil
		}})
		grant, err := newClient(t, b).Job("work", job.Spec{}).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		synctest.Wait()
		reachableAt = time.Now().Add(3 * closeTimeoutLost)
		_, err = b.Backend.Do(t.Context(), api.Command{Op: api.OpWindDown, Nonce: backend.NewNonce()})
		require.NoError(t, err)
		<-grant.Done()
		require.True(t, isEnding(grant.Err()), grant.Err())

		f := runFlags{ttl: time.Hour}
		require.NoError(t, f.finish(grant, job.End{Result: job.Interrupted}, child.Result{Lost: true}, nil))
	})
}
