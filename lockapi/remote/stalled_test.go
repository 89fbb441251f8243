package remote

import (
	"context"
	"testing"
	"time"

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

// A stalled node responds first. The client waits for the leader that it names, or for any other
// node if that leader failed recently.
func TestStalledNodeDecidesNoRace(t *testing.T) {
	w := newWorld(t, 2)
	leader, other := w.nodes[0].proxy.Address(), w.nodes[1].proxy.Address()
	w.nodes[1].stall(true)
	b, err := Open([]string{blackHole(t)}, patient)
	require.NoError(t, err)
	defer b.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, avoided := range []bool{false, true} {
		var l *link
		until(t, "the node says that it is stalled", func() bool {
			if l != nil {
				l.close()
			}
			l, err = b.dial(ctx, other, other)
			require.NoError(t, err)
			return l.hello.Load().GetDraining()
		})
		for range 5 { // it is avoided for longer each time
			if avoided {
				b.book.avoid(leader, time.Now())
			}
		}
		r := b.race()
		r.ctx, r.deadline, r.waiting = ctx, time.NewTimer(time.Hour), []string{"another"}
		decided := r.compare(other, l)
		if _, dialed := r.tried[leader]; decided || dialed == avoided {
			t.Errorf("the leader is avoided: %v; it is dialed: %v; the race is decided: %v", avoided, dialed, decided)
		}
		r.discard()
	}
}
