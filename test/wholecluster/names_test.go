package wholecluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	// slowLookup is how long a resolver waits for a dead server before it asks the next.
	slowLookup = 5 * time.Second
	fleetName  = "fleet.test"
)

// publish returns the address that a new node advertises. In a named shape, it creates the name.
func (w *world) publish(n *node) string {
	if !w.plan.named {
		return n.listen
	}
	var all []memnet.Host
	for _, other := range w.nodes {
		all = append(all, other.host)
	}
	w.network.Name(fleetName, all...)
	w.network.Name(n.id+".test", n.host)
	return n.id + ".test:7600"
}

func (w *world) join() []string {
	if w.plan.named && w.plan.fleet {
		return []string{fleetName + ":7600"}
	}
	return w.addresses()
}

// slowLookups makes a node's name server slow, and restarts the node so that it knows no address.
// Unless the shape is named, that is only a restart.
func (w *world) slowLookups(n *node) {
	w.network.SlowLookups(n.host, slowLookup)
	w.stop(n)
	w.start(n)
}

func TestNodeReturnsDuringSlowLookups(t *testing.T) {
	for _, s := range []shape{{nodes: 3, voters: 3, named: true}, {nodes: 3, voters: 3, named: true, fleet: true}} {
		bubble.Run(t, fmt.Sprint("fleet=", s.fleet), func(t *testing.T) {
			w := newWorld(t, plan{shape: s, delay: time.Millisecond})
			w.slowLookups(w.others(w.leader())[0])
			w.settle()
			assert.NoError(t, w.takeErrors())
		})
	}
}

// With search domains, a lookup waits for the dead server several times.
func TestClusterFormsDuringSlowLookups(t *testing.T) {
	for _, s := range []shape{{nodes: 3, voters: 3, named: true}, {nodes: 3, voters: 3, named: true, fleet: true}} {
		bubble.Run(t, fmt.Sprint("fleet=", s.fleet), func(t *testing.T) {
			w := &world{t: t, plan: plan{shape: s}, network: memnet.New(time.Millisecond), errs: make(map[string]error)}
			for range s.nodes {
				w.addNode()
			}
			for _, n := range w.nodes {
				w.network.SlowLookups(n.host, 3*slowLookup)
				w.start(n)
			}
			time.Sleep(3 * slowLookup) // which leaves the whole settleTimeout for the rest
			w.await("no cluster has formed", w.nodesUnsettled)
		})
	}
}
