package web

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A changingNode is node n1 of cluster c1, with the status that a test gives it.
type changingNode struct {
	backend.Backend
	status atomic.Pointer[admin.Status]
}

func (n *changingNode) set(now admin.Status) {
	now.ClusterID, now.Node = "c1", "n1"
	n.status.Store(&now)
}

func (n *changingNode) Status(context.Context) (admin.Status, error) { return *n.status.Load(), nil }

func TestStreamReportsItsNodesRole(t *testing.T) {
	node := &changingNode{Backend: newBackend(t)}
	node.set(admin.Status{})
	_, address := serveStreams(t, node)
	earlier, _ := openStreamAs(t, address, 1, "")
	assert.Equal(t, "leaderless", earlier.header.Get("Lockd-Role"))
	for _, step := range []struct {
		status        admin.Status
		role, cluster string
	}{
		{admin.Status{Leader: "n1"}, "leader", "c1"},
		{admin.Status{Leader: "n2"}, "follower", "c1"},
		{admin.Status{Leader: "n2", Condition: admin.Condition{Stalled: true}}, "draining", "c1"},
		{admin.Status{Leader: "n1", Fleet: &admin.FleetStatus{Unconfirmed: true}}, "leaderless", ""},
		{admin.Status{Leader: "n1", AwaitsBackup: true}, "leader", ""},
		{admin.Status{Fleet: &admin.FleetStatus{Spare: true}}, "leaderless", "c1"},
	} {
		node.set(step.status)
		assert.Equal(t, any(step.role), earlier.expect(`{"event":"role"}`)["role"])
		later := dialStream(t, address)
		assert.Equal(t, step.role, later.header.Get("Lockd-Role"))
		assert.Equal(t, step.cluster, later.header.Get("Lockd-Cluster"))
	}
}

// led returns the status of a leader whose cluster has voters at these addresses.
func led(addresses ...string) admin.Status {
	now := admin.Status{Leader: "n1"}
	for _, address := range addresses {
		now.Nodes = append(now.Nodes, admin.NodeStatus{Address: address, Voter: true})
	}
	return now
}

func TestStreamLearnsTheMembers(t *testing.T) {
	node := &changingNode{Backend: newBackend(t)}
	node.set(led("b:1", "a:1"))
	_, address := serveStreams(t, node)
	c, _ := openStreamAs(t, address, 1, "")
	assert.Equal(t, "a:1,b:1", c.header.Get("Lockd-Members"))
	node.set(led("b:1", "c:1"))
	assert.Equal(t, []any{"b:1", "c:1"}, c.expect(`{"event":"members","cluster":"c1"}`)["members"])

	copied := led("x:1")
	copied.Fleet = &admin.FleetStatus{Unconfirmed: true}
	node.set(copied)
	c.expect(`{"event":"role","role":"leaderless"}`)
	assert.Empty(t, c.early, "the node repeated the members, or named those of a copy")
	assert.Empty(t, dialStream(t, address).header.Get("Lockd-Members"))
}

func TestMembersFitIntoAHeader(t *testing.T) {
	now := admin.Status{ClusterID: "c1"}
	for i := range 64 {
		now.Nodes = append(now.Nodes, admin.NodeStatus{Address: fmt.Sprint("n:", i), Voter: i == 63})
	}
	named := strings.Split(joinMembers(service.MembersOf(now)), ",")
	assert.Len(t, named, membersMax)
	assert.Contains(t, named, "n:63", "the voter is missing")
	long := slices.Repeat([]string{strings.Repeat("a", 253) + ":1"}, membersMax)
	assert.Len(t, joinMembers(long), membersSizeMax-1)
}

// A spare names the members, and lets no stream wait for a session.
func TestSpareRefusesStreams(t *testing.T) {
	node := &changingNode{Backend: newBackend(t)}
	node.set(admin.Status{Fleet: &admin.FleetStatus{Spare: true}})
	_, address := serveStreams(t, node)
	earlier, _ := openStreamAs(t, address, 1, "")
	spare := led("a:1")
	spare.Fleet = &admin.FleetStatus{Spare: true}
	node.set(spare)
	const refusal = `{"event":"error","status":"retry","error":"this node has no log: use a member, such as a:1"}`
	earlier.expect(refusal)
	earlier.expect(`{"event":"members","members":["a:1"]}`)

	later := dialStream(t, address)
	assert.Equal(t, "spare", later.header.Get("Lockd-Role"))
	assert.Equal(t, "a:1", later.header.Get("Lockd-Members"))
	later.send(openLine(2, ""))
	later.expect(refusal)
	assert.Empty(t, later.early)
}

// The node stops watching its role while it has no streams.
func TestEveryStreamHearsOfARoleAfterAnIdleTime(t *testing.T) {
	node := &changingNode{Backend: newBackend(t)}
	node.set(admin.Status{Leader: "n1"})
	s, address := serveStreams(t, node)
	only, _ := openStreamAs(t, address, 1, "")
	require.NoError(t, only.ws.CloseNow())
	s.streams.handlers.Wait()
	first, _ := openStreamAs(t, address, 2, "")
	second, _ := openStreamAs(t, address, 3, "")
	node.set(admin.Status{Leader: "n2"})
	first.expect(`{"event":"role","role":"follower"}`)
	second.expect(`{"event":"role","role":"follower"}`)
}

func TestStoppingNodeAsksStreamsToMove(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	assert.Equal(t, "leader", c.header.Get("Lockd-Role"))
	s.stop()
	c.expect(`{"event":"role","role":"draining"}`)
	c.call(1, waitForA, "ok")
}

func TestRoleOvertakesQueuedMessages(t *testing.T) {
	st, c, _ := newMeteredStream(t)
	const events = 800 // more than one message
	for id := range api.EventID(events) {
		st.Event(lossEvent(id + 1))
	}
	require.NoError(t, st.ctx.Err())
	st.setStanding(standing{role: service.RoleDraining})
	st.Event(&api.Outcome{Kind: api.OutcomeEnded})
	go st.write()
	require.Equal(t, "draining", c.expect(`{}`)["role"], "the notice waited behind other messages")
	for id := range events {
		assert.Equal(t, fmt.Sprint(id+1), fmt.Sprint(c.expect(`{}`)["seen"]))
	}
	<-st.written
}

// A client might close the connection without an open, so the upgrade has the obstacle too.
func TestStreamLearnsTheObstacle(t *testing.T) {
	node := &changingNode{Backend: newBackend(t)}
	node.set(admin.Status{Leader: "n1", AwaitsBackup: true, Obstacle: "it awaits\r\na backup"})
	_, address := serveStreams(t, node)
	c, _ := openStreamAs(t, address, 1, "")
	assert.Equal(t, "it awaits a backup", c.header.Get("Lockd-Obstacle"))
	node.set(admin.Status{Leader: "n1", Obstacle: "it waits \xff" + strings.Repeat(".", 5000)})
	assert.Equal(t, any("it waits ?"+strings.Repeat(".", 1014)), c.expect(`{"event":"obstacle"}`)["error"])
	node.set(admin.Status{Leader: "n1"})
	assert.NotContains(t, c.expect(`{"event":"obstacle"}`), "error")
	assert.NotContains(t, dialStream(t, address).header, "Lockd-Obstacle")
}
