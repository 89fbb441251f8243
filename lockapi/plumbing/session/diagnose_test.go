package session_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
	"github.com/lockd-io/lockd/test/kit/logbuffer"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

type troubledStore struct {
	*sessiontest.Line
	trouble.Log
}

func TestErrorsSayWhatTheStoreSaid(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		store := &troubledStore{Line: &sessiontest.Line{Backend: w.Machine.Another()}}
		w.Lines = append(w.Lines, store.Line)
		c := w.clientOf(store, lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		w.Acquire(c.Mutex("y"))

		store.Note(trouble.Work{Kind: "grant", Awaited: "x"}, errors.New("store is full"))
		_, err := c.Mutex("x").Acquire(w.Timeout(time.Second))
		assert.ErrorIs(t, err, lockapi.ErrUnavailable)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)
		assert.Equal(t, 1, strings.Count(err.Error(), "store is full"), err)
		_, err = c.Mutex("y").Acquire(w.Timeout(time.Second))
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another name")
		_, err = c.Mutex("x").TryAcquire(w.Ctx)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "the store has responded")
		ctx, cancel := context.WithCancel(w.Ctx)
		time.AfterFunc(time.Second, cancel)
		_, err = c.Mutex("x").Acquire(ctx)
		assert.ErrorIs(t, err, lockapi.ErrUnavailable)
		assert.ErrorIs(t, err, context.Canceled)

		store.Cut()
		_, err = c.Mutex("x").Acquire(w.Timeout(time.Second))
		assert.NotContains(t, err.Error(), "was not acquired", "only the store can say so")
		for held.Valid() {
			store.Note(trouble.Work{Kind: "renew"}, errors.New("wrong password"))
			time.Sleep(time.Second)
		}
		assert.ErrorIs(t, held.Err(), lockapi.ErrLost)
		assert.ErrorContains(t, held.Err(), "wrong password")
	})
}

//fault:retry-is-silent
func TestRetriedRefusalIsLoggedAndNamed(t *testing.T) {
	for _, refused := range []api.Op{api.OpOpen, api.OpAcquire, api.OpExtend, api.OpStore, api.OpRelease} {
		t.Run(refused.String(), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				log := make(alerts, 100)
				c, l := w.Client(lockapi.Options{Logger: log.logger()})
				l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
					if c.Op == refused {
						return api.Result{}, backend.Overloaded("widgets", 7)
					}
					return pass()
				}, nil)
				cycle := func(ctx context.Context) error {
					g, err := c.Mutex("x").WithMaxHold(time.Hour).Acquire(ctx)
					if err == nil {
						err = g.Extend(ctx, time.Hour)
					}
					if err == nil {
						err = g.Store(ctx, "value")
					}
					if err == nil {
						err = g.Release(ctx)
					}
					return err
				}
				require.ErrorContains(t, cycle(w.Timeout(90*time.Second)), "widgets: 7")
				require.Equal(t, 2, strings.Count(log.drain(), "widgets: 7"), "once a minute")
			})
		})
	}
}

func TestOutageLogsOneLineForAllGrants(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var log logbuffer.Buffer
		c, _ := w.Client(lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		for _, name := range []string{"x", "y", "z"} {
			w.Acquire(c.Mutex(name))
		}
		w.Outage()()
		w.wantHeldAfter(time.Hour, "x", true)
		require.Equal(t, 1, strings.Count(log.String(), "WARN"), log.String())
		require.Regexp(t, "grant lost.*others=2", log.String())
	})
}
