package web

import (
	"context"
	"fmt"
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
		{admin.Status{Leader: "n2", Fleet: &admin.FleetStatus{Spare: true}}, "draining", "c1"},
		{admin.Status{Leader: "n1", AwaitsBackup: true}, "leader", ""},
	} {
		node.set(step.status)
		assert.Equal(t, any(step.role), earlier.expect(`{"event":"role"}`)["role"])
		later := dialStream(t, address)
		assert.Equal(t, step.role, later.header.Get("Lockd-Role"))
		assert.Equal(t, step.cluster, later.header.Get("Lockd-Cluster"))
	}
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
