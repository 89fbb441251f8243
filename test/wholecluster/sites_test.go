package wholecluster

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	heartbeatTimeoutDefault = 700 * time.Millisecond
	// nearby sites are in one region, and distant ones on opposite sides of the earth.
	nearby, distant = 5 * time.Millisecond, 200 * time.Millisecond
)

// distances are those of the random histories.
var distances = []time.Duration{0, 0, nearby, distant}

// heartbeatTimeout is five round trips, as docs/operate/sites.md advises.
func (p plan) heartbeatTimeout() time.Duration {
	return max(heartbeatTimeoutDefault, 5*2*(p.delay+p.distance))
}

// scaled converts a time that suits the default heartbeat timeout.
func (p plan) scaled(d time.Duration) time.Duration {
	factor := float64(p.heartbeatTimeout()) / float64(heartbeatTimeoutDefault)
	return time.Duration(float64(d) * factor).Round(time.Millisecond)
}

// limit converts how long a fault may interrupt grants between nodes that are close to each other.
// A failover also takes round trips: six each for the candidate's and the followers' new streams,
// more if a node has restarted and is dialed back, and several for the votes and the first commits.
func (p plan) limit(d time.Duration) time.Duration {
	const roundTrips = 25
	return p.scaled(d) + roundTrips*2*p.distance
}

// ttl is what docs/operate/sites.md advises: about 15 heartbeat timeouts, and twice that if a
// distant gateway can fail. A client can then try both nodes behind that gateway in vain, and each
// keeps the client for as long as a stream can take to open.
func (p plan) ttl() time.Duration {
	if p.sites != "" && p.distance >= distant {
		return 2 * p.scaled(lockapi.DefaultTTL)
	}
	return p.scaled(lockapi.DefaultTTL)
}

// harmlessGap is the longest outage through which the same page promises that a client keeps its
// locks.
func (p plan) harmlessGap() time.Duration { return p.ttl() / 2 }

func (w *world) sleep(d time.Duration) { time.Sleep(w.plan.scaled(d)) }

// place puts the next node in its site.
func (w *world) place(n *node) {
	n.site = n.id
	if w.plan.sites != "" {
		n.site = string(w.plan.sites[len(w.nodes)])
	}
	for _, other := range w.nodes {
		if other.site != n.site {
			w.network.Separate(n.host, other.host, w.plan.distance)
		}
	}
}

var wrongMTUAtGateway = fault{"wrong MTU at the gateway", grayAtGateway(dropLarge(jumboMTU)), mtuLimit}

// gatewayFaults affect a node's whole site.
var gatewayFaults = []fault{
	wrongMTUAtGateway,
	{"wrong MTU in the gateway's tunnel", grayAtGateway(dropLarge(tunnelMTU)), mtuLimit},
	{"no new connections through the gateway", grayAtGateway((*memnet.Network).DropDials), announcedLimit},
	{"thin gateway", grayAtGateway(throttle), silentLimit},
	{"failed gateway", grayAtGateway((*memnet.Network).Cut), silentLimit},
}

// grayFaults returns those that a shape can have.
func (s shape) grayFaults() []fault {
	if s.sites == "" {
		return grayFaults
	}
	return slices.Concat(grayFaults, gatewayFaults)
}

// grayAtGateway returns a fault of all links between a node's site and the other sites.
func grayAtGateway(f linkFault) func(*world, *node) {
	return func(w *world, at *node) {
		outside := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.site == at.site })
		for _, n := range w.nodes {
			if n.site == at.site {
				w.degrade(f, n, outside...)
			}
		}
		w.sendLarge()
	}
}

// The leader's neighbor has the longest log, and a high priority, but would stall just the same.
//
//fault:neighbor-succeeds-stalled-leader
func TestSiteMakesWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, plan{shape: shapes[2], delay: time.Millisecond, distance: nearby})
		site := w.nodes[:2]
		for _, n := range site {
			n.priority = 1
			w.take(step{events: []event{{fault: gracefulStop, node: slices.Index(w.nodes, n)}}})
		}
		w.await("the preferred site does not lead", func() error { return w.notLedBy(site...) })
		w.sleep(10 * time.Second) // until the other has run long enough to be preferred too
		witness := w.nodes[4].Server().Admin()
		changes := witness.Metrics().LeaderChanges
		w.take(atLeader(wrongMTUAtGateway))
		w.sleep(time.Minute) // longer than placement's own backoff
		assert.Equal(t, changes+1, witness.Metrics().LeaderChanges)
		assert.Error(t, w.notLedBy(site...))
	})
}

// Every exchange between two nodes takes seconds, and nothing is wrong.
//
//fault:limits-ignore-distance
func TestDistanceIsNoFault(t *testing.T) {
	for _, s := range shapes[:2] {
		p := plan{shape: s, delay: time.Millisecond, distance: 2 * distant}
		bubble.Run(t, p.String(), func(t *testing.T) {
			w := newIdleWorld(t, p)
			for _, asked := range w.nodes {
				assert.Empty(t, w.doctor(asked))
				assert.Empty(t, w.okToStop(asked, w.leader()).Reasons)
			}
		})
	}
}
