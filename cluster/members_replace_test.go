package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A node with a new ID gets a dead member's address. Both are members until the dead one is
// removed, and the new one's responses never count for the dead one.
func TestJoinAtADeadMembersAddress(t *testing.T) { bubble.Test(t, testJoinAtADeadMembersAddress) }

func testJoinAtADeadMembersAddress(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, dead := w.leaderAndFollower()
	w.kill(dead)
	delete(w.nodes, dead.id)
	added := &testNode{id: "d", address: dead.address}
	w.nodes["d"], w.expect = added, 0
	w.restart(added)
	join := admin.MemberChange{Action: admin.AddMember, ID: "d", Address: added.address, NonVoter: true}
	w.mustChange(leader, join)
	w.ready(added)
	for _, at := range []*testNode{leader, added} {
		w.until("the new node to be alive", func() bool {
			node, _ := at.members.Nodes().Find("d")
			return node.Alive
		})
		old, known := at.members.Nodes().Find(dead.id)
		require.True(t, known, "the dead member is unknown or alive")
		require.False(t, old.Alive, "the dead member is unknown or alive")
		for _, h := range at.internal().MembersHealth(w.ctx()) {
			require.True(t, h.ID != dead.id || !h.Responded, "the dead member has responded")
		}
	}
	w.mustChange(added, admin.MemberChange{Action: admin.ReplaceMember, Old: dead.id, ID: "d", Address: added.address})
	require.True(t, leader.isVoter("d"), "the member was not replaced")
	require.Len(t, leader.members.Members(), 3, "the member was not replaced")
	w.grants(added)
}

// Several callers promote one node while the log grows. All succeed, even one that comes last.
func TestConcurrentPromotions(t *testing.T) { bubble.Test(t, testConcurrentPromotions) }

func testConcurrentPromotions(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	added := w.add("d")
	leader, follower := w.leaderAndFollower()
	w.mustChange(leader, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: added.address, NonVoter: true})
	ctx, stop := context.WithCancel(w.ctx())
	var load, callers sync.WaitGroup
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) { // far more often than a node pings
			_, _ = leader.readThroughLog(ctx)
		}
	})
	promote := admin.MemberChange{Action: admin.PromoteMember, ID: "d"}
	for _, at := range []*testNode{leader, follower, leader} {
		callers.Go(func() { assert.NoError(t, at.ChangeMembers(ctx, promote, func(string) {})) })
	}
	callers.Wait()
	assert.NoError(t, follower.ChangeMembers(ctx, promote, func(string) {}))
	require.True(t, leader.isVoter("d"), "the node is not a voter")
}
