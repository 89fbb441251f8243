package remote

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func TestCapabilities(t *testing.T) {
	all := fmt.Sprintf("%+v", new(Backend).Capabilities())
	require.NotContains(t, all, "false")
}

func TestInspectRetriesWithLongerTimeouts(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for _, factor := range []time.Duration{1, 2, 4, 4} {
			s.steps <- func(stream grpc.ServerStream) error {
				deadline, _ := stream.Context().Deadline()
				assert.Equal(t, factor*inspectTimeout, time.Until(deadline))
				return wire.StatusError(&backend.OverloadError{RetryAfter: time.Second})
			}
		}
		s.expect(&lockdv1.InspectRequest{Jobs: true}, &lockdv1.InspectResponse{})
		began := time.Now()
		_, err := b.Inspect(t.Context(), backend.Query{Jobs: true})
		assert.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), 4*time.Second, "the node's delay was ignored")
		assert.EqualValues(t, 1, s.links.Load())
	})
}

func TestRepliesExceedDefaultSizeOfGRPC(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		long := strings.Repeat("x", 4<<20)
		s.expect(&lockdv1.InspectRequest{}, &lockdv1.InspectResponse{Locks: []*lockdv1.Lock{{Name: long}}})
		_, err := b.Inspect(t.Context(), backend.Query{})
		require.NoError(t, err)
		s.expect(&lockdv1.WatchRequest{}, &lockdv1.Events{Events: []*lockdv1.Event{{Name: long}}})
		for _, err = range b.Watch(t.Context(), backend.WatchQuery{}) {
			break
		}
		require.NoError(t, err)
	})
}

func TestLaterHellosUpdateDiagnosis(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		require.NoError(t, b.Diagnose())
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(time.Minute)
		require.Contains(t, s.log.String(), "run lockd status --endpoints a:1")
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", AwaitsBackup: true}
		synctest.Wait()
		assert.ErrorIs(t, b.Diagnose(), errAwaitsBackup)
		s.hellos <- &lockdv1.Hello{ClusterId: "c2", Node: "n1", Predecessors: []string{"c1"}}
		synctest.Wait()
		require.NoError(t, b.Close())
		assert.NoError(t, b.Diagnose())
	})
}

// The link is closed, and its address is avoided until the next link has proved stable.
func TestConnectedNodeJoinsAnotherCluster(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for links := int32(2); links < 4; links++ {
			s.hellos <- &lockdv1.Hello{ClusterId: "c2", Node: "n1"}
			pass(avoidMin / 2)
			assert.Equal(t, links, s.links.Load())
			assert.True(t, b.book.avoids("a:1", time.Now()))
			assert.False(t, b.book.avoids("a:1", time.Now().Add(avoidMin)))
			pass(2 * stableAfter)
		}
	})
}

// A node withholds its responses during the grace period after a restore. It has not gone silent.
func TestGracePeriodIsDiagnosed(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n1", InGracePeriod: true}
		open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour}
		go func() { _, _ = b.Do(t.Context(), open) }()
		for range 2 * silentChecks {
			pass(checkInterval)
			assert.ErrorIs(t, b.Diagnose(), errGracePeriod)
		}
		require.Positive(t, s.pings.Load(), "no response was overdue")
	})
}
