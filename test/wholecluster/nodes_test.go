package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	key = "0123456789abcdef0123456789abcdef"
	// standbys is what package fleet configures.
	standbys = 2
	// The log is so short that a node needs a snapshot after the longer faults.
	snapshotBytes, trailingLogs = 16 << 10, 32
)

// A node is a server with its host and its directory, which outlast a restart.
type node struct {
	*supervisor.Supervisor // nil while it is down
	id, dir                string
	listen, address        string // the address is the advertised one
	host                   memnet.Host
	priority               int
	site                   string
}

func (w *world) addNode() {
	number := len(w.nodes) + 1
	ip := fmt.Sprint("192.0.2.", number)
	n := &node{id: fmt.Sprint("n", number), listen: ip + ":7600", dir: w.t.TempDir(), host: w.network.Host(ip)}
	w.place(n)
	w.nodes = append(w.nodes, n)
	n.address = w.publish(n)
	w.t.Cleanup(func() { w.crash(n) })
}

func (w *world) start(n *node) {
	c := cluster.Config{
		ID: n.id, DataDir: n.dir, Listen: n.listen, Advertise: n.address, Join: w.join(), LogStore: w.plan.store,
		SnapshotBytes: snapshotBytes, TrailingLogs: trailingLogs, Logger: w.logger(n.id), LeaderPriority: n.priority,
		HeartbeatTimeout: w.plan.heartbeatTimeout(), Wiring: wiring.Extras{Network: n.host, Clock: bubble.Clock},
	}
	if w.plan.fleet {
		c.Voters, c.StandbysMax = w.plan.voters, standbys
		c.LeaveOnClose, c.BootstrapWait = w.plan.leaves, w.plan.ttl()
		if w.plan.sites != "" {
			c.Zone = n.site
		}
	} else {
		c.BootstrapExpect = w.plan.voters
	}
	var err error
	n.Supervisor, err = supervisor.Open(server.Config{Node: c, Key: []byte(key), PublicHandler: true})
	require.NoError(w.t, err, "starting %s", n.id)
}

func (w *world) addresses() (all []string) {
	for _, n := range w.nodes {
		all = append(all, n.address)
	}
	return all
}

func (w *world) node(id string) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.id == id })]
}

func (w *world) checkNode(n *node) { assert.NoError(w.t, n.Err(), "%s has failed", n.id) }

// status returns the zero value for a node that is down.
func (n *node) status() (status admin.Status) {
	if n.Supervisor != nil {
		status, _ = n.Server().Admin().Status(context.Background()) // never fails
	}
	return status
}

// leader returns the node that leads in the highest term, or nil.
func (w *world) leader() (leader *node) {
	var highest api.Term
	for _, n := range w.nodes {
		if status := n.status(); status.Leader == n.id && status.Term >= highest {
			leader, highest = n, status.Term
		}
	}
	return leader
}

// nodesUnsettled returns nil if all nodes are healthy, follow one leader, and fill every role.
func (w *world) nodesUnsettled() error {
	leader := w.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	for _, n := range w.nodes {
		if err := n.Server().Health(); err != nil {
			return fmt.Errorf("%s: %w", n.id, err)
		}
		if n.status().Leader != leader.id {
			return fmt.Errorf("%s does not follow %s", n.id, leader.id)
		}
	}
	members := leader.status().Nodes
	voters := 0
	for _, m := range members {
		if !m.Alive || m.Leaving {
			return fmt.Errorf("a member is %+v", m)
		}
		if m.Voter {
			voters++
		}
	}
	if voters != w.plan.voters || len(members) != min(w.plan.nodes, voters+standbys) {
		return fmt.Errorf("the members are %+v", members)
	}
	return nil
}
