package cluster

import (
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

// testDelay is the one-way delay between nodes, as within a data center.
const testDelay = 250 * time.Microsecond

// A testHost runs nodes in virtual time. It has a network of its own.
type testHost struct{ memnet.Host }

func newTestHost() testHost { return testHost{memnet.New(testDelay).Host("127.0.0.1")} }

func (h testHost) wiring() wiring.Extras { return wiring.Extras{Network: h, Clock: bubble.Clock} }

// addresses returns n new addresses, in ascending order.
func (h testHost) addresses(n int) (all []string) {
	for range n {
		all = append(all, h.Address())
	}
	return all
}
