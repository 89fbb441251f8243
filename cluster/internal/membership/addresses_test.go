package membership

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
)

func TestOtherAddresses(t *testing.T) {
	m := newTestManager(t, "-A C")
	m.Join = []string{"127.0.0.1:3", "127.0.0.1:4", m.Address}
	m.Hints = func() []string { return []string{"127.0.0.1:4", "127.0.0.1:2"} }
	want := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"}
	if got := m.otherAddresses(t.Context()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Once the configuration has its address, a node no longer blames an outage on its move.
func TestCompletedMoveIsNotReported(t *testing.T) {
	m := newTestManager(t, "C")
	m.Moved, m.Peers.Moved = true, true
	configured := m.Address
	for _, address := range []string{"moved:1", configured} {
		m.Address, m.Peers.Address = address, address
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			m.CheckAddresses(ctx, new(leader.Leader))
		})
		if why := m.NoLeaderReason(); (why == "") != (address == configured) || m.Peers.Misplaced() {
			t.Errorf("at %s: %q, misplaced: %t", address, why, m.Peers.Misplaced())
		}
	}
}
