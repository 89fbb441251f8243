package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// The disk of the only node stalls. The client looks for a better node, and keeps its link: a new
// one to the same node would only mean that all sessions are reattached.
func TestLinkIsKeptDuringAStall(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	u.attach()
	before, err := b.currentLink(t.Context())
	require.NoError(t, err)
	w.nodes[0].stall(true)
	w.nodes[0].awaitDials(t, 4)
	if now, err := b.currentLink(t.Context()); now != before {
		t.Error("the client has another link", err)
	}
	w.nodes[0].stall(false)
	until(t, "the stall is over", func() bool { return !before.hello.Load().GetDraining() || before.ctx.Err() != nil })
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

// The leader's disk stalls. Its clients use the other node, and stay there, though that still names
// this leader. They return after the stall.
func TestStalledLeaderIsAvoided(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	b := w.open(Options{}, 0, 1)
	w.user(b, 1).attach()
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
	w.nodes[0].stall(true)
	until(t, "connected to the other node", func() bool { return b.connectedTo() == "n1" })
	before, err := b.currentLink(t.Context())
	require.NoError(t, err)
	w.nodes[0].awaitDials(t, 2)
	if now, err := b.currentLink(t.Context()); now != before {
		t.Error("the client has another link", err)
	}
	w.nodes[0].stall(false)
	until(t, "connected to the leader again", func() bool { return b.connectedTo() == "n0" })
}
