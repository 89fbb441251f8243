package autopilot

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// A recordNode has nothing but its record.
type recordNode struct {
	Node
	record  datadir.Record
	resumed bool
}

func (n *recordNode) Record() datadir.Record { return n.record }

func (n *recordNode) Amend(change func(*datadir.Record)) error {
	change(&n.record)
	return nil
}

func (n *recordNode) Resume() error {
	n.resumed = true
	return nil
}

func (n *recordNode) start(c Config) *Pilot {
	c.Interval = time.Second
	return New(Options{
		Config: c, Node: n, Logger: slog.New(slog.DiscardHandler), Elapsed: func() time.Duration { return 0 },
	})
}

// A replica is stopped while it calls its old address, where its original might still run. If it
// recorded the new address, its next start would not check again.
//
//fault:interrupted-call-confirms-move
func TestInterruptedCallConfirmsNoMove(t *testing.T) {
	node := &recordNode{record: datadir.Record{Cluster: oldest, Address: "old"}}
	p := node.start(Config{Address: "new", Alone: true, Unconfirmed: true})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p.options.Dial = func(context.Context, string) (*transport.Conn, error) {
		cancel()
		return nil, net.ErrClosed
	}
	require.ErrorIs(t, p.checkMove(ctx), context.Canceled)
	require.Equal(t, "old", node.record.Address)
	require.False(t, node.resumed, "a possible copy takes part in Raft")

	require.NoError(t, p.checkMove(t.Context()))
	require.Equal(t, "new", node.record.Address)
	require.True(t, node.resumed, "a completed call has not confirmed the move")
}

// A leader can admit a node that has just decided to form a cluster.
//
//fault:admitted-node-forms
func TestAdmittedNodeFormsNoCluster(t *testing.T) {
	node := new(recordNode)
	p := node.start(Config{})
	node.record.Cluster = oldest
	require.NoError(t, p.save(t.Context(), &decisions{form: true}))
	require.Equal(t, datadir.Record{Cluster: oldest}, node.record)
}

// A replica that forgot these could form a second cluster, grant under an ended cluster's leases,
// or grant from an old image.
//
//fault:restart-forgets-sighting
//fault:restart-forgets-wait
//fault:restart-forgets-membership
func TestRestartRemembersItsClusters(t *testing.T) {
	node := new(recordNode)
	ended := member.Ending{Cluster: oldest, Quiet: time.Minute}
	require.NoError(t, node.start(Config{}).save(t.Context(), &decisions{cluster: youngest, awaiting: ended}))
	restarted := node.start(Config{}).state
	require.Equal(t, youngest, restarted.Cluster())
	require.Equal(t, ended, restarted.Awaiting())

	node.record.Cluster = youngest
	require.True(t, node.start(Config{}).state.Resumed, "a member passes for a new replica")
}
