package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
)

// Replacing a running member with its namesake would remove a healthy voter.
func TestAdviceForDiscoveredNodes(t *testing.T) {
	members := []admin.NodeStatus{{ID: "up", Address: "a:1", Alive: true}, {ID: "down", Address: "b:1"}}
	for id, want := range map[string]string{
		"new":  "lockd members add new c:1",
		"down": "lockd members replace down down c:1",
		"up":   "an ID that no running member has",
	} {
		status := &admin.Status{Leader: "up", Nodes: members}
		require.Equal(t, want, waitsFor(admin.DiscoveredNode{ID: id, Address: "c:1"}, status))
	}
	leaderless := &admin.Status{Nodes: members}
	require.Equal(t, "a leader: see lockd doctor", waitsFor(admin.DiscoveredNode{ID: "down"}, leaderless))
}
