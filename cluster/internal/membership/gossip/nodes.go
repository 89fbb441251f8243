package gossip

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// nodesMax limits the tracked nodes, and the packet streams in each direction. It far exceeds the
// size of any cluster.
const nodesMax = 256

// liveNodes has the addresses of the live nodes, including this one. memberlist calls its exported
// methods under its own lock, so they must neither block nor call memberlist.
type liveNodes struct {
	mu        sync.Mutex // guards addresses
	addresses map[string]bool
}

func newLiveNodes() *liveNodes { return &liveNodes{addresses: make(map[string]bool)} }

// NotifyAlive implements memberlist.AliveDelegate. An error keeps a node out of the list.
func (l *liveNodes) NotifyAlive(n *memberlist.Node) error {
	if err := member.ValidAddress(n.Name, member.Dialable); err != nil {
		return err
	}
	if len(n.Meta) > memberlist.MetaMaxSize {
		return fmt.Errorf("more than %d bytes of metadata", memberlist.MetaMaxSize)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.addresses[n.Name] && len(l.addresses) >= nodesMax {
		return fmt.Errorf("too many nodes (%d)", nodesMax)
	}
	return nil
}

// NotifyJoin implements memberlist.EventDelegate, like the next two methods.
func (l *liveNodes) NotifyJoin(n *memberlist.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addresses[n.Name] = true
}

func (l *liveNodes) NotifyLeave(n *memberlist.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.addresses, n.Name)
}

func (*liveNodes) NotifyUpdate(*memberlist.Node) {} // lockd uses no metadata

func (l *liveNodes) has(address string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addresses[address]
}

func (l *liveNodes) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.addresses))
}
