package wholecluster

import (
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/memnet"
)

// A fault lasts until world.repair.
type fault struct {
	name  string
	begin func(*world, *node)
	limit time.Duration // how long it may interrupt grants at a percentile, if it is the only one
}

const (
	// announcedLimit allows for one heartbeat timeout, and for the clients to reconnect.
	announcedLimit = 1500 * time.Millisecond
	// silentLimit allows for a client to give up on a silent node, which takes up to 3 s, or for
	// an election with a second round.
	silentLimit = 4 * time.Second
)

var (
	gracefulStop = fault{"stop", (*world).stop, announcedLimit}
	processCrash = fault{"crash", (*world).crash, announcedLimit}
)

// announcedFaults close connections, so nodes and clients need no timeout to notice them.
var announcedFaults = []fault{
	{"transfer", (*world).transfer, announcedLimit},
	gracefulStop,
	processCrash,
}

var strandedHolder = fault{"partition with a holder", (*world).partitionWithHolder, silentLimit}

var silentFaults = []fault{
	{"silence", (*world).silence, silentLimit},
	{"host failure", (*world).failHost, silentLimit},
	{"partition", (*world).partition, silentLimit},
	strandedHolder,
	{"inbound loss", (*world).loseInbound, silentLimit},
}

// transfer asks the leader, whichever node the event names, to give up its leadership.
//
// Raft refuses a transfer while the leader's own is in progress, and an operator cannot know when
// that is. The refusal changes nothing, but must not last (raft#696), so the operator asks again.
func (w *world) transfer(*node) {
	w.await("the leader refuses every transfer", func() error {
		n := w.leader()
		if n == nil {
			return nil
		}
		err := n.Server().Node().Transfer(w.context())
		if err != nil && strings.Contains(err.Error(), "transfer in progress") {
			w.logf("%s refuses: %v", n.id, err)
			return err
		}
		w.report(n.id, err)
		return nil
	})
}

// stop is a graceful shutdown.
func (w *world) stop(n *node) {
	if n.Supervisor != nil {
		w.report(n.id, n.Close(w.context()))
		w.crash(n)
	}
}

// crash ends a node's process, so that its host refuses connections.
func (w *world) crash(n *node) {
	if n.Supervisor != nil {
		w.checkNode(n)
		w.report(n.id, n.Abort())
		n.Supervisor = nil
	}
}

// silence disconnects a node from all other nodes, and from the clients.
func (w *world) silence(n *node) {
	w.partition(n)
	for _, c := range w.clients {
		w.disconnect(n.host, c.host)
	}
}

// failHost is a crash of which no peer is notified.
func (w *world) failHost(n *node) {
	w.silence(n)
	w.network.PowerOff(n.host)
	w.crash(n)
}

// partition disconnects a node from all other nodes, but not from the clients.
func (w *world) partition(n *node) {
	for _, other := range w.others(n) {
		w.disconnect(n.host, other.host)
	}
}

// partitionWithHolder also leaves the quiet lock's holder with only that node, so that its lease
// can expire while other clients wait.
func (w *world) partitionWithHolder(n *node) {
	w.partition(n)
	holder := w.quiet.lastHolder()
	w.excuse(holder.id)
	for _, other := range w.others(n) {
		w.disconnect(holder.host, other.host)
	}
}

// loseInbound stops what other nodes send to a node, but not what it sends.
func (w *world) loseInbound(n *node) {
	for _, other := range w.others(n) {
		w.network.Cut(other.host, n.host)
	}
}

// repair ends all faults.
func (w *world) repair() {
	w.network.Heal()
	for _, n := range w.nodes {
		if n.Supervisor == nil {
			w.start(n)
		}
	}
}

func (w *world) disconnect(a, b memnet.Host) {
	w.network.Cut(a, b)
	w.network.Cut(b, a)
}

func (w *world) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n })
}
