package gossip

import (
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// delegate implements memberlist's callbacks, which must not block.
type delegate struct{ g *Gossip }

func (d delegate) NodeMeta(int) []byte { return d.g.self.encode() }

// NotifyMsg implements memberlist.Delegate. lockd sends no messages of its own.
func (delegate) NotifyMsg([]byte) {}

func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

func (delegate) LocalState(bool) []byte { return nil }

func (delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive implements memberlist.AliveDelegate. An error keeps a node out of the list.
// memberlist holds its lock during the call.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	meta, err := decodeMeta(n.Meta)
	if err != nil {
		return fmt.Errorf("meta of %q: %w", n.Name, err)
	}
	if meta.address != n.Name {
		return fmt.Errorf("meta of %q belongs to %q", n.Name, meta.address)
	}
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if _, known := d.g.nodes[n.Name]; !known && len(d.g.nodes) >= gossipMembersMax {
		return fmt.Errorf("too many nodes (%d)", gossipMembersMax)
	}
	return nil
}

func (d delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

func (d delegate) NotifyUpdate(n *memberlist.Node) {
	meta, err := decodeMeta(n.Meta)
	if err != nil {
		return // unreachable: NotifyAlive has rejected it
	}
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	if _, known := d.g.nodes[n.Name]; known || len(d.g.nodes) < gossipMembersMax {
		d.g.nodes[n.Name] = meta
	}
}

// NotifyLeave implements memberlist.EventDelegate. The node is dead or has left.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	delete(d.g.nodes, n.Name)
}

// A nodeMeta is what gossip says about a node. Any holder of the cluster key can forge it, so it is
// used only to discover nodes. Its encoding fits in memberlist's limit of 512 bytes:
//
//	api.FormatVersion u32, ID length u8, ID, advertised address
type nodeMeta struct {
	id      string
	address string // advertised address; also the node's name in memberlist
}

func (g nodeMeta) encode() []byte {
	b := make([]byte, 0, api.FormatSize+1+len(g.id)+len(g.address))
	b = append(api.AppendFormat(b), byte(len(g.id))) // at most transport.MemberSizeMax
	b = append(b, g.id...)
	return append(b, g.address...)
}

// decodeMeta is the inverse of encode, and rejects any other input.
func decodeMeta(b []byte) (g nodeMeta, err error) {
	if len(b) <= api.FormatSize {
		return g, errors.New("too short")
	}
	if err := api.CheckEncodedFormat(b); err != nil {
		return g, fmt.Errorf("%w: run the same build on all nodes", err)
	}
	size, b := int(b[api.FormatSize]), b[api.FormatSize+1:]
	if len(b) < size {
		return g, errors.New("too short for its id")
	}
	g.id, g.address = string(b[:size]), string(b[size:])
	if err := member.ValidID(g.id); err != nil {
		return nodeMeta{}, fmt.Errorf("id: %w", err)
	}
	if err := member.ValidAddress(g.address, member.Dialable); err != nil {
		return nodeMeta{}, fmt.Errorf("address %q: %w", g.address, err)
	}
	return g, nil
}
