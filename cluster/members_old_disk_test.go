package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// lead makes a node the leader. It retries, because another node can be elected.
func (w *testCluster) lead(c *testNode) {
	w.t.Helper()
	var last error
	clustertest.Until(w.t, func() bool {
		if at := w.leader(); at != c {
			_, last = w.change(at, admin.MemberChange{Action: admin.TransferLeadership, ID: c.id})
		}
		return w.leader() == c
	}, func() string { return fmt.Sprintf("%s does not lead: %v", c.id, last) })
}

// replacedTwice replaces c's disk twice. a has a snapshot from in between, and the second
// replacement only in its log. It returns the last disk that was removed.
func (w *testCluster) replacedTwice(a, b, c *testNode) (taken string) {
	w.t.Helper()
	w.lead(a)
	w.replaceWiped(c)
	w.ready(c)
	w.grants(a) // Raft takes no snapshot until it has applied an entry after the last membership change
	w.until("a snapshot", func() bool {
		err := a.raft.Snapshot().Error()
		return err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot)
	})
	w.lead(b)
	w.grants(b)
	taken = filepath.Join(w.t.TempDir(), c.id)
	w.kill(c)
	require.NoError(w.t, os.Rename(filepath.Join(w.dir, c.id), taken))
	w.restart(c)
	w.mustChange(w.leader(), replaceByItself(c))
	w.ready(c)
	return taken
}

// A removed disk comes back, along with a node that starts from a snapshot in which that disk was a
// member. They must not form a quorum: a lock that the other nodes have granted since would be
// granted again, with the same token.
func TestRemovedDiskHasNoVote(t *testing.T) { bubble.Test(t, testRemovedDiskHasNoVote) }

func testRemovedDiskHasNoVote(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	taken := w.replacedTwice(a, b, c)
	w.until("a to know its members", func() bool { return a.members.IsMember(c.members.Self()) })
	w.kill(a)
	w.ready(c)
	p := w.open(c, time.Minute)
	held := w.do(c, p.acquire("x", 0))
	w.kill(b)
	w.kill(c)
	require.NoError(t, os.RemoveAll(filepath.Join(w.dir, c.id)))
	require.NoError(t, os.Rename(taken, filepath.Join(w.dir, c.id)))
	w.restart(c)
	w.restart(a)
	for asks := a.now(); a.now()-asks < 20*a.cfg.HeartbeatTimeout; time.Sleep(a.cfg.HeartbeatTimeout) {
		for _, n := range []*testNode{a, c} {
			if id, _ := n.Leader(); id != "" {
				t.Fatalf("%s follows %s", n.id, id)
			}
		}
	}
	w.restart(b)
	w.wantStoppedBecause(c, "was replaced")
	w.ready(a)
	q := w.open(a, time.Minute)
	if r := w.do(a, q.acquire("x", 0)); held.Status != api.StatusOK || r.Status == api.StatusOK {
		t.Errorf("two holders: %+v and %+v", held, r)
	}
}

// The same nodes lose power, and b is permanently lost. The rest run on the disks that the cluster
// knows, and elect a leader.
func TestQuorumAfterReplacements(t *testing.T) { bubble.Test(t, testQuorumAfterReplacements) }

func testQuorumAfterReplacements(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.replacedTwice(a, b, c)
	w.until("a to know its members", func() bool { return a.members.IsMember(c.members.Self()) })
	for _, n := range w.all() {
		w.kill(n)
	}
	w.restart(a)
	w.restart(c)
	w.grants(w.leader())
}

// d became a voter and b was removed while c was down. Then a is lost. c does not know d, but must
// vote for it, since its own log is older.
func TestUnknownCandidateIsElected(t *testing.T) { bubble.Test(t, testUnknownCandidateIsElected) }

func testUnknownCandidateIsElected(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.lead(a)
	w.kill(c)
	d := w.add("d")
	w.mustChange(a, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: d.address})
	w.mustChange(a, admin.MemberChange{Action: admin.RemoveMember, ID: "b"})
	w.wantStoppedBecause(b, "was removed")
	w.ready(d)
	w.kill(a)
	w.restart(c)
	w.until("d to lead", func() bool { id, _ := c.Leader(); return id == "d" })
	w.grants(d)
}
