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
	for _, g := range []*Gate{&a.Running, &a.Delivering, &a.Opening} {
		g.Enter()
		u.forget()
		require.Same(t, a, u.Of("a"), "the identity gets a second set of gates")
		g.Leave()
	}
	u.forget()
	require.NotSame(t, a, u.Of("a"), "an idle account is kept")
}

// A slot that is released just before a task enqueues admits that task, and no other.
func TestSlotReleasedBeforeTheWaiterEnqueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Gate{max: 1}
		g.in.Store(2) // one task runs, and another is about to enqueue
		g.Leave()
		require.Zero(t, g.Enter(), "the slot is lost")
		time.AfterFunc(time.Second, g.Leave)
		require.Equal(t, time.Second, g.Enter(), "the slot is used twice")
	})
}
