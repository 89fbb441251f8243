package remote

import (
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

var (
	alice        = admin.Person{As: "alice", User: "user", Key: "key"}
	aliceMessage = &lockdv1.Person{As: "alice", User: "user", Key: "key"}
)

func TestManualCallsKeepEveryField(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		x := &lockdv1.Lock{Name: "x"}
		succeeds := func(done bool, lock api.LockView, err error) {
			t.Helper()
			wantEqual(t, []any{done, lock.Name, err}, []any{true, "x", nil})
		}
		s.expect(&lockdv1.HoldRequest{
			Name: "x", By: aliceMessage, Why: "why", LifeNanos: 1, WaitNanos: 2, Recursive: true, Request: 3,
		}, &lockdv1.HoldResponse{Held: true, Lock: x})
		hold := admin.Hold{Name: "x", By: alice, Why: "why", Life: 1, Wait: 2, Recursive: true, Request: 3}
		succeeds(b.Hold(t.Context(), hold))
		s.expect(&lockdv1.FreeRequest{Name: "x", By: aliceMessage, Force: true}, &lockdv1.FreeResponse{Freed: true, Lock: x})
		succeeds(b.Free(t.Context(), admin.Free{Name: "x", By: alice, Force: true}))
		s.expect(&lockdv1.AskRequest{Name: "x"}, &lockdv1.AskResponse{Lock: x})
		lock, err := b.Ask(t.Context(), "x")
		succeeds(true, lock, err)
	})
}

func TestHoldRetriesWithSameRequestAndDeadline(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		first, end := make(chan uint64, 1), time.Now().Add(time.Minute)
		s.steps <- func(stream grpc.ServerStream) error {
			var r lockdv1.HoldRequest
			if err := stream.RecvMsg(&r); err != nil || r.GetRequest() == 0 {
				t.Errorf("no request ID: %v", err)
			}
			first <- r.GetRequest()
			return wire.StatusError(backend.ErrUnavailable)
		}
		s.steps <- func(stream grpc.ServerStream) error {
			s.receive(stream, &lockdv1.HoldRequest{By: aliceMessage, Request: <-first, WaitNanos: int64(time.Until(end))})
			return stream.SendMsg(&lockdv1.HoldResponse{Held: true})
		}
		held, _, err := b.Hold(t.Context(), admin.Hold{By: alice, Wait: time.Minute})
		require.NoError(t, err)
		wantEqual(t, held, true)
	})
}

// Only a refusal proves that an interrupted attempt will not get the lock.
func TestHoldAfterFailedRetry(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		hold := admin.Hold{By: alice, Request: 1}
		s.fail(backend.ErrUnavailable)
		s.expect(&lockdv1.HoldRequest{By: aliceMessage, Request: 1}, &lockdv1.HoldResponse{})
		_, _, err := b.Hold(t.Context(), hold)
		assert.NoError(t, err)
		s.fail(backend.ErrUnavailable)
		s.fail(backend.ErrForbidden)
		if _, _, err := b.Hold(t.Context(), hold); !is(err, backend.ErrUnknown, backend.ErrForbidden) {
			t.Error(err)
		}
	})
}
