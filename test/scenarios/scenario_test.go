package scenarios

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// waitTimeout bounds every wait. No test depends on speed.
const waitTimeout = time.Minute

// A scenario has three nodes and records its clients' history.
type scenario struct {
	t       *testing.T
	ctx     context.Context
	nodes   []*node
	record  *history.Recorder
	clients int
}

// A node keeps its directory and address while its cluster.Node is closed.
type node struct {
	*cluster.Node
	cfg cluster.Config
}

func newScenario(t *testing.T, tune ...func(*cluster.Config)) *scenario {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	s := &scenario{t: t, ctx: ctx, record: history.NewRecorder()}
	addresses, key := porttest.Addresses(t, 3), porttest.ClusterKey()
	for i, address := range addresses {
		s.nodes = append(s.nodes, &node{cfg: cluster.Config{
			ID: fmt.Sprintf("n%d", i+1), DataDir: t.TempDir(), Listen: address, Join: addresses, BootstrapExpect: 3,
			ClusterKey:       key,
			HeartbeatTimeout: 300 * time.Millisecond,
		}})
	}
	t.Cleanup(func() { // runs before the directories are removed
		for _, n := range s.nodes {
			s.close(n)
		}
		cancel()
	})
	for _, n := range s.nodes {
		for _, f := range tune {
			f(&n.cfg)
		}
		s.open(n)
	}
	s.ready()
	return s
}

func (s *scenario) open(n *node) {
	s.t.Helper()
	var err error
	n.Node, err = cluster.Open(n.cfg)
	require.NoError(s.t, err)
}

func (s *scenario) close(n *node) {
	s.t.Helper()
	if n.Node == nil {
		return
	}
	if err := n.Abort(); err != nil {
		s.t.Errorf("node %s: %v", n.cfg.ID, err)
	}
	n.Node = nil
}

// ready waits until every open node has caught up with a leader.
func (s *scenario) ready() {
	s.t.Helper()
	for _, n := range s.nodes {
		if n.Node == nil {
			continue
		}
		if err := n.WaitHealthy(s.ctx); err != nil {
			s.t.Fatalf("node %s: %v", n.cfg.ID, err)
		}
	}
}

// leader returns the node that reports itself as the leader.
func (s *scenario) leader() (leads *node) {
	s.t.Helper()
	kit.WaitFor(s.t, "a leader", func() bool {
		for _, n := range s.nodes {
			if n.Node == nil {
				continue
			}
			if id, _ := n.Leader(); id == n.cfg.ID && n.Health() == nil {
				leads = n
				return true
			}
		}
		return false
	})
	return leads
}

// transferLeadership makes another node the leader.
func (s *scenario) transferLeadership() {
	s.t.Helper()
	old := s.leader()
	kit.WaitFor(s.t, "another leader", func() bool {
		if id, _ := old.Leader(); id == old.cfg.ID {
			_ = old.Transfer(s.ctx) // refused during another transfer, or if no node has caught up
		}
		return s.leader() != old
	})
}

// judge checks the history with both the linearizability search and the witness.
func (s *scenario) judge() {
	s.t.Helper()
	h := s.record.History()
	r := jepsen.Check(h, waitTimeout)
	if r.Verdict != jepsen.Pass {
		s.t.Errorf("the verdict is %v", r.Verdict)
		for _, f := range r.Findings {
			s.t.Errorf("got %v; want no finding", f)
		}
		for i := range h {
			s.t.Logf("%d: %s", h[i].ID, &h[i])
		}
	}
	if r.Searched == 0 || r.Witnessed == 0 {
		s.t.Errorf("%d operations were searched, %d have positions: nothing was judged", r.Searched, r.Witnessed)
	}
}
