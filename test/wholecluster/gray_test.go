package wholecluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	// jumboMTU passes TLS handshakes, and tunnelMTU does not. Both pass heartbeats.
	jumboMTU, tunnelMTU = 8500, 1400
	// thinRate, in bytes per second, carries the clients' work, but takes long for a backlog.
	thinRate = 40 << 10
	// mtuLimit allows for a large command to block one follower after another, each for about a
	// second, before it blocks the leader.
	mtuLimit = 5 * time.Second
	// stallTrial is how long after a stall the next leader is more patient.
	stallTrial = 15 * time.Second
)

var wrongMTU = fault{"wrong MTU", grayAtNode(dropLarge(jumboMTU)), mtuLimit}

// With grayFaults, a part works badly instead of not at all.
var grayFaults = []fault{
	wrongMTU,
	{"wrong MTU in a tunnel", grayAtNode(dropLarge(tunnelMTU)), mtuLimit},
	{"wrong MTU on one link", grayOnOneLink(dropLarge(jumboMTU)), mtuLimit},
	{"no new connections", grayAtNode((*memnet.Network).DropDials), announcedLimit},
	{"no new connections on one link", grayOnOneLink((*memnet.Network).DropDials), announcedLimit},
	{"thin links", grayAtNode(throttle), silentLimit},
	{"missing link", grayOnOneLink((*memnet.Network).Cut), silentLimit},
	{"slow name server", (*world).slowLookups, silentLimit},
}

// Under wrongMTUEverywhere, no majority can work together.
var wrongMTUEverywhere = fault{name: "wrong MTU everywhere", begin: func(w *world, _ *node) {
	for _, n := range w.nodes {
		w.degrade(dropLarge(jumboMTU), n, w.others(n)...)
	}
	w.sendLarge()
}}

// A linkFault affects one direction of a link.
type linkFault func(n *memnet.Network, from, to memnet.Host)

func dropLarge(size int) linkFault {
	return func(n *memnet.Network, from, to memnet.Host) { n.DropLarge(from, to, size) }
}

func throttle(n *memnet.Network, from, to memnet.Host) { n.Throttle(from, to, thinRate) }

// grayAtNode returns a fault of all links between a node and the other nodes.
func grayAtNode(f linkFault) func(*world, *node) {
	return func(w *world, n *node) {
		w.degrade(f, n, w.others(n)...)
		w.sendLarge()
	}
}

// grayOnOneLink returns a fault of the link between a node and any other.
func grayOnOneLink(f linkFault) func(*world, *node) {
	return func(w *world, n *node) {
		w.degrade(f, n, pick(w.random, w.others(n)...))
		w.sendLarge()
	}
}

func (w *world) degrade(f linkFault, n *node, others ...*node) {
	for _, other := range others {
		f(w.network, n.host, other.host)
		f(w.network, other.host, n.host)
	}
}

// largeSet returns locks whose acquire takes 12 KB, which exceeds any MTU.
func largeSet(number int) (specs []lockapi.LockSpec) {
	for i := range 64 {
		specs = append(specs, lockapi.Exclusive(fmt.Sprint(number, "/", i, "/", strings.Repeat("x", 180))))
	}
	return specs
}

// sendLarge takes and releases a new largeSet, in the background.
func (w *world) sendLarge() {
	w.largeSent++
	specs := largeSet(w.largeSent)
	w.largePending.Add(1)
	w.background.Go(func() {
		defer w.largePending.Add(-1)
		grant, err := w.bulk.All(specs...).Acquire(w.t.Context())
		if err == nil {
			err = grant.Release(w.t.Context())
		}
		w.report(w.bulk.id, err)
	})
}
