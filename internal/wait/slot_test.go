package wait

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// One task runs at a time, and identities alternate. Restricted identities keep their positions.
func TestSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			s     Slot
			order []string // only the admitted task appends
		)
		enter := func(ctx context.Context, identity string) {
			go func() {
				if s.Enter(ctx, identity) == nil {
					order = append(order, identity)
				}
			}()
			synctest.Wait()
		}
		leave := func() {
			s.Leave()
			synctest.Wait()
		}
		want := func(what string, all ...string) {
			t.Helper()
			synctest.Wait()
			if !slices.Equal(order, all) {
				t.Errorf("%s: %v, not %v", what, order, all)
			}
			order = nil
		}
		for i := range 6 {
			enter(t.Context(), []string{"greedy", "greedy", "greedy", "slow", "other", "slow"}[i])
		}
		want("first", "greedy")
		s.Restrict(func(identity string) bool { return identity != "slow" })
		leave()
		want("another identity", "other")
		leave()
		leave()
		want("the rest", "greedy", "greedy")
		leave()
		want("none that may enter")
		s.Restrict(nil)
		want("it may enter again", "slow")

		ctx, cancel := context.WithCancel(t.Context())
		enter(ctx, "gone")
		cancel()
		leave()
		want("its place", "slow")
		leave()
		enter(t.Context(), "last")
		want("one that has left blocks no other", "last")
		leave()
		if s.busy {
			t.Error("it is not free at the end")
		}
	})
}
