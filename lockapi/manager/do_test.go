package manager_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

var errWork = errors.New("the work failed")

// A shop has the locks a and b on one service, and c on another.
type shop struct {
	*manager.Manager
	names   []string
	worlds  [2]*sessiontest.World
	clients [2]*lockapi.Client
	lines   [2]*sessiontest.Line
}

// inShop runs f once for each service, and checks that it leaves no lock held.
func inShop(t *testing.T, f func(t *testing.T, s *shop, service int)) {
	t.Helper()
	for service := range 2 {
		sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
			s := &shop{Manager: manager.New(), names: []string{"c", "b", "a"}, worlds: [2]*sessiontest.World{w, w.Another()}}
			defer s.worlds[1].Close()
			for i, names := range [][]string{{"a", "b"}, {"c"}} {
				s.clients[i], s.lines[i] = s.worlds[i].Client(lockapi.Options{})
				for _, name := range names {
					register(t, s.Manager, name, manager.Service{Name: names[0], Client: s.clients[i]}, lockapi.Exclusive(name))
				}
			}
			f(t, s, service)
			s.lines[service].Heal()
			time.Sleep(sessiontest.TTL / 2)
			s.worlds[0].WantIdle("a")
			s.worlds[0].WantIdle("b")
			s.worlds[1].WantIdle("c")
			assert.Zero(t, s.Stats().Total.Held)
		})
	}
}

func (s *shop) lockOf(service int) string { return []string{"a", "c"}[service] }

func (s *shop) holders(service int) []api.HolderView {
	return s.worlds[service].Show(s.lockOf(service)).Holders
}

func (s *shop) revoke(t *testing.T, service int) {
	t.Helper()
	operator, _ := s.worlds[service].Agent()
	_, err := operator.Force(t.Context(), s.lockOf(service), 0, 0, 0)
	require.NoError(t, err)
}

func TestDoPassesTokensAndResult(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, service int) {
		err := s.Do(t.Context(), s.names, func(_ context.Context, h *manager.Hold) error {
			assert.EqualValues(t, s.holders(service)[0].Token, h.Token(s.lockOf(service)))
			assert.EqualValues(t, s.worlds[0].Show("b").Holders[0].Token, h.Token("b"))
			return errWork
		})
		assert.Same(t, errWork, err)
		assert.EqualValues(t, 3, s.Stats().Total.Releases)
		assert.ErrorIs(t, s.Do(t.Context(), []string{"a", "unknown"}, nil), lockapi.ErrInvalid)
	})
}

func TestDoReleasesAfterPanicAndCancellation(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, _ int) {
		assert.PanicsWithValue(t, errWork, func() {
			_ = s.Do(t.Context(), s.names, func(context.Context, *manager.Hold) error { panic(errWork) })
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.Equal(t, context.DeadlineExceeded, s.Do(ctx, s.names, func(ctx context.Context, _ *manager.Hold) error {
			<-ctx.Done()
			return ctx.Err()
		}))
		assert.EqualValues(t, 6, s.Stats().Total.Releases)
	})
}

func TestDoStopsAtAnyLoss(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, service int) {
		err := s.Do(t.Context(), s.names, func(ctx context.Context, _ *manager.Hold) error {
			s.revoke(t, service)
			<-ctx.Done()
			assert.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
			time.Sleep(2 * sessiontest.TTL)
			assert.Len(t, s.holders(1-service), 1, "the other lock must outlast the work")
			return ctx.Err()
		})
		assert.ErrorIs(t, err, lockapi.ErrLost)
		assert.NotErrorIs(t, err, context.Canceled)
		assert.EqualValues(t, 1, s.Stats().Locks[s.lockOf(service)].Lost)
		assert.EqualValues(t, 1, s.Stats().Locks[s.lockOf(1-service)].Releases)
	})
}

func TestDoReportsLossThatOnlyTheReleaseShows(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, service int) {
		assert.ErrorIs(t, s.Do(t.Context(), s.names, func(context.Context, *manager.Hold) error {
			s.lines[service].Behave(nil, func(api.Outcome) bool { return false })
			s.revoke(t, service)
			return nil
		}), lockapi.ErrLost)
		assert.EqualValues(t, 1, s.Stats().Locks[s.lockOf(service)].Lost)
		assert.EqualValues(t, 1, s.Stats().Locks[s.lockOf(1-service)].Releases)
	})
}

func TestDoSucceedsDespiteLaterOutage(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, service int) {
		assert.NoError(t, s.Do(t.Context(), s.names, func(context.Context, *manager.Hold) error {
			s.lines[service].Cut()
			return nil
		}))
	})
}

func TestCloseWaitsForDo(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, service int) {
		closed := make(chan error, 1)
		assert.NoError(t, s.Do(t.Context(), s.names, func(ctx context.Context, _ *manager.Hold) error {
			go func() { closed <- s.clients[service].Close(t.Context()) }()
			<-ctx.Done()
			synctest.Wait()
			assert.ErrorIs(t, context.Cause(ctx), lockapi.ErrClosed)
			assert.Len(t, s.holders(service), 1)
			return nil
		}))
		assert.NoError(t, <-closed)
	})
}

//fault:manager-do-keeps-later-locks
func TestDoThatCannotStartReleasesEverything(t *testing.T) {
	inShop(t, func(t *testing.T, s *shop, _ int) {
		hold := acquire(t, s.Manager, s.names...)
		s.revoke(t, 0)
		synctest.Wait()
		assert.ErrorIs(t, hold.DoUnder(t.Context(), func(context.Context) error { return errWork }), lockapi.ErrLost)
	})
}
