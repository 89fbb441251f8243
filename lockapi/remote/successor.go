package remote

import (
	"maps"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A lost cluster has a successor if its backup was restored into a new cluster, which then lists it
// as a predecessor. Clients follow it there. Their sessions do not exist in the successor, so
// waiters start over in new sessions. Clients never go back, because the lost cluster's nodes do
// not list the new one.

// clusterOf returns a node's cluster ID, or "" if that is not settled yet. A cluster that is
// waiting for a backup will replace some other cluster, possibly the client's.
func clusterOf(h *lockdv1.Hello) string {
	if h.GetAwaitsBackup() {
		return ""
	}
	return h.GetClusterId()
}

// follow makes cluster the client's cluster. mu is held.
func (b *addressBook) follow(cluster string) {
	b.cluster, b.clusterEndpoint = cluster, ""
	clear(b.nodes)
	maps.DeleteFunc(b.foreign, func(_ string, n foreignNode) bool { return n.cluster == cluster })
}

// isOutside reports whether the client's cluster is known and the node is not in it: the node
// belongs to a predecessor, or to no cluster yet.
func (b *addressBook) isOutside(h *lockdv1.Hello) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return h.GetNode() != "" && b.cluster != "" && h.GetClusterId() != b.cluster
}

// leaveOutside closes the link if another endpoint has since shown its node to be outside the
// client's cluster. The sessions there have ended: that cluster either was lost or might never
// become the client's.
func (b *Backend) leaveOutside() {
	b.mu.Lock()
	l := b.link
	b.mu.Unlock()
	if l != nil && b.book.isOutside(l.hello.Load()) {
		b.log.Warn("remote: the node is not in the endpoints' cluster; its sessions have ended", "address", l.address,
			"cluster", l.hello.Load().GetClusterId())
		l.close()
	}
}
