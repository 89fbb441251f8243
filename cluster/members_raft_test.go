package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// These tests cover mistakes that Raft itself would make, or would allow, during membership
// changes. docs/internals/properties.md lists them.

// An entry is on two of three nodes. One of them loses its disk, the other stops, and the third,
// which lacks the entry, returns. Raft would elect it with the wiped node's vote.
func TestWipedNodeHasNoVote(t *testing.T) { bubble.Test(t, testWipedNodeHasNoVote) }

func testWipedNodeHasNoVote(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a := w.leader()
	others := slices.DeleteFunc(w.all(), func(n *testNode) bool { return n == a })
	b, late := others[0], others[1]
	w.kill(late)
	p := w.open(a, time.Minute)
	held := w.do(a, p.acquire("x", 0))
	w.kill(b)
	w.kill(a)
	require.NoError(t, os.RemoveAll(filepath.Join(w.dir, b.id)))
	w.restart(b)
	w.restart(late)
	w.until("it to want to be elected", func() bool { return late.raft.State() == raft.Candidate })
	asks := late.now()
	w.until("it to have asked for votes again and again", func() bool {
		return late.now()-asks > 10*late.cfg.HeartbeatTimeout
	})
	if id, _ := late.Leader(); id != "" {
		t.Errorf("%s leads", id)
	}
	w.restart(a)
	w.ready(late)
	q := w.open(late, time.Minute)
	if r := w.do(late, q.acquire("x", 0)); held.Status != api.StatusOK || r.Status == api.StatusOK {
		t.Errorf("two holders: %+v and %+v", held, r)
	}
}

// A node that was removed while it was down would campaign forever.
func TestRemovedWhileDown(t *testing.T) { bubble.Test(t, testRemovedWhileDown) }

func testRemovedWhileDown(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	c := w.follower()
	w.kill(c)
	w.until("the leader to miss it", func() bool { n, _ := w.leader().members.Nodes().Find(c.id); return !n.Alive })
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.RemoveMember, ID: c.id})
	w.restart(c)
	w.wantStoppedBecause(c, "was removed")
}

// A single node would commit a second voter that does not exist, and lose quorum permanently.
func TestGrowFromOneNode(t *testing.T) { bubble.Test(t, testGrowFromOneNode) }

func testGrowFromOneNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	ctx, cancel := context.WithCancel(t.Context())
	err := a.ChangeMembers(ctx, admin.MemberChange{Action: admin.AddMember, ID: "b", Address: "127.0.0.1:1"},
		func(text string) {
			if text != "b joins at 127.0.0.1:1 as a non-voter" {
				cancel() // it waits for the node
			}
		})
	if !errors.Is(err, backend.ErrRefused) || len(a.members.Nodes()) != 1 {
		t.Errorf("got %v; %+v; want ErrRefused, and still one node", err, a.members.Nodes())
	}
	for _, id := range []string{"b", "c"} {
		n := w.add(id)
		w.mustChange(a, admin.MemberChange{Action: admin.AddMember, ID: id, Address: n.address})
		w.ready(n)
	}
	w.kill(a)
	w.grants(w.leader())
}
