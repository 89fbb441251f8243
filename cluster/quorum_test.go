package cluster

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Two of three nodes are down. The third names them, and rejects operations that need a quorum so
// that the operator does not wait in vain. It recovers when one of them returns.
func TestQuorumLoss(t *testing.T) { bubble.Test(t, testQuorumLoss) }

func testQuorumLoss(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	nodes := w.all()
	w.kill(nodes[1])
	w.leader()
	w.kill(nodes[2])
	err := nodes[0].SaveSnapshot(t.Context(), new(bytes.Buffer))
	if !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "no response from b, c") {
		t.Errorf("a backup: %v", err)
	}
	if s, err := nodes[0].Status(t.Context()); err != nil || !strings.Contains(s.Waiting, "no response from b, c") {
		t.Errorf("got %+v, %v; want a status that names b and c", s, err)
	}
	if err := nodes[0].Health(); err == nil || !strings.Contains(err.Error(), "no response from b, c") {
		t.Errorf("got %v; want an error with %q", err, "no response from b, c")
	}
	w.restart(nodes[2])
	w.ready(nodes[0])
	if s, err := nodes[0].Status(t.Context()); err != nil || s.Waiting != "" {
		t.Errorf("got %+v, %v; want no problem", s, err)
	}
	w.save(nodes[0])
}
