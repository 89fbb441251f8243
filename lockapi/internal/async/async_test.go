package async

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
)

type owner struct {
	backend.Backend
	async Backend
}

func (o *owner) Async() *Backend { return &o.async }

func TestWrappersAreNotBypassed(t *testing.T) {
	o := &owner{}
	o.async.Owner = o
	require.Same(t, &o.async, Of(o), "the owner has no variants")
	require.Nil(t, Of(struct{ *owner }{o}), "a wrapper has variants")
}

func TestTimersAreNeverLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var timers Timers
		var calls atomic.Int32
		call := func() { calls.Add(1) }
		require.True(t, timers.At(3*time.Second, 0, call), "no timer")
		time.Sleep(time.Second)
		require.True(t, timers.At(3*time.Second, time.Second, call), "not shared")
		require.False(t, timers.At(3*time.Second, 2*time.Second, call), "shared, although the host slept for a second")
		require.False(t, timers.At(time.Second, time.Second, call), "accepted a time that has come")
		require.False(t, timers.At(time.Hour, time.Second, call), "keeps a function for an hour")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if calls.Load() != 2 || len(timers.due) != 0 {
			t.Errorf("%d calls, and %d timers remain", calls.Load(), len(timers.due))
		}
	})
}
