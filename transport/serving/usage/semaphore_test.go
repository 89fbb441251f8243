package usage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAccountWithARunningTaskIsKept(t *testing.T) {
	u := New()
	a := u.Of("a")
	for _, s := range []*Semaphore{&a.Running, &a.Delivering, &a.Opening} {
		s.Enter()
		u.forget()
		require.Same(t, a, u.Of("a"), "the identity gets a second set of semaphores")
		s.Leave()
	}
	u.forget()
	require.NotSame(t, a, u.Of("a"), "an idle account is kept")
}

// A slot that is released just before a task enqueues admits that task, and no other.
func TestSlotReleasedBeforeTheWaiterEnqueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Semaphore{max: 1}
		s.in.Store(2) // one task runs, and another is about to enqueue
		s.Leave()
		require.Zero(t, s.Enter(), "the slot is lost")
		time.AfterFunc(time.Second, s.Leave)
		require.Equal(t, time.Second, s.Enter(), "the slot is used twice")
	})
}
