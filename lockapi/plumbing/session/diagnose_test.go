package session_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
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
