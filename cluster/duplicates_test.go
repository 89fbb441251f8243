package cluster

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// When its leader dies, a client sends its command to several nodes, and each forwards it to the
// next leader. One entry then contains several duplicates, whose results depend on their order.
// That must not count as divergence.
func TestDuplicatesThroughSeveralNodes(t *testing.T) {
	bubble.Test(t, testDuplicatesThroughSeveralNodes)
}

func testDuplicatesThroughSeveralNodes(t *testing.T) {
	w := newTestCluster(t, 5, nil)
	leader := w.leader()
	others := w.others(leader)
	holder := w.open(others[0], time.Minute)
	w.do(others[0], holder.acquire("x", 0))
	p := w.open(others[0], time.Minute)
	w.kill(leader)
	waits := p.acquire("x", api.Forever)
	renews := api.Command{Op: api.OpRenew, Session: p.id, Seq: 7}
	var asked []*submission
	for _, n := range others {
		asked = append(asked, w.submit(n, waits), w.submit(n, renews))
	}
	for _, a := range asked {
		if got := a.response(); got.err != nil {
			t.Errorf("got %+v; want a response", got)
		}
	}
	for _, n := range others {
		// Once this node has applied a read, it has also applied the duplicates.
		ctx, cancel := w.context()
		if _, err := n.Inspect(ctx, backend.Query{Name: "x"}); err != nil {
			t.Errorf("%s: got %v; want no error", n.id, err)
		}
		cancel()
		if err := n.Err(); err != nil {
			t.Errorf("%s: got %v; want no error", n.id, err)
		}
	}
}
