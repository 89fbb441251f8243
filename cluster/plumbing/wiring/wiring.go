// Package wiring defines the type of cluster.Config.Wiring.
package wiring

import (
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/bootclock"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
)

// Extras are what package cluster/server and the lockd command give a node besides its
// configuration. Every field is optional.
type Extras struct {
	// Port accepts connections from other nodes. If nil, the node opens a port on Listen and closes
	// it in Close. Otherwise the caller owns the port and must keep it open while the node runs.
	// Listen must then be empty or name the same address, and Credentials be nil or the Port's.
	Port *transport.Port

	// Network replaces TCP, unless there is a Port, which has its own.
	Network transport.Network

	// Clock replaces the kernel's clocks, on which the node and its clients measure leases, and the
	// node notices that a request might have waited out a pause. It must be monotonic. Virtual time
	// needs it, because it advances only package time's clock.
	Clock func() time.Duration

	// Policy returns the hash of the active access policy and the error of its last reload. The
	// node only reports them, in its status and to lockd doctor.
	Policy func() (hash string, reloadErr error)

	// NextStart returns what would go wrong if the program were restarted now, such as an invalid
	// configuration file, or nil. It must not block. The node only reports the error, likewise.
	NextStart func() error

	// Mirror returns the names that the Redis mirror cannot publish, and why it cannot use Redis,
	// or nil. It must not block. The node only reports them, likewise.
	Mirror func() ([]admin.MirrorTrouble, error)

	// Private means that no other process can connect to the node, so no client outlives it.
	Private bool

	// WasReady is set once a node with Voters has been ready. It is shared by the nodes that
	// succeed each other in one process.
	WasReady *atomic.Bool

	// BeforeEnd is called when a node with Voters is about to end its cluster, and grants nothing
	// more. It must not block.
	BeforeEnd func()

	// Journal is called in order after each entry and each restored snapshot, with the index and
	// the hash of all outcomes up to it. The hash at an index is the same on all nodes and across
	// restarts unless they have diverged. Journal delays the next entry, so it must not call the
	// node or block: a blocked leader would keep its leadership but serve no requests.
	Journal func(fsm.Check)
}

// LeaderClock returns the clock from which the node counts machine time.
func (e Extras) LeaderClock() func() time.Duration {
	if e.Clock == nil {
		return bootclock.Unslewed()
	}
	return e.Clock
}
