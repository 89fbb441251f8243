package remote

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A ClustersError reports that the endpoints belong to different clusters. Each cluster would grant
// the same locks independently, and the client cannot know which one was intended, so it neither
// opens sessions nor reads. It matches ErrInvalid.
type ClustersError struct {
	// Clusters maps each endpoint, or each address of an endpoint with several, to its cluster ID.
	// If the endpoint that identified the client's cluster has left it, that cluster is listed
	// under "this client".
	Clusters map[string]string
}

// Error implements error.
func (e *ClustersError) Error() string {
	var all []string
	for _, endpoint := range slices.Sorted(maps.Keys(e.Clusters)) {
		all = append(all, endpoint+" to "+e.Clusters[endpoint])
	}
	return fmt.Sprintf("%v: the endpoints belong to different clusters, which would grant the same locks: %s. Use one "+
		"cluster's endpoints; "+
		"if the nodes should have formed one cluster, run lockd status on each; if one replaces a lost cluster, "+
		"restore the backup there", backend.ErrInvalid, strings.Join(all, ", "))
}

// Unwrap returns ErrInvalid.
func (e *ClustersError) Unwrap() error { return backend.ErrInvalid }

// A clusterHeader names the client's cluster in every call, for the node to check. A link's hello
// is not enough: gRPC redials a broken connection, and another cluster's node can have its address.
type clusterHeader struct{ book *addressBook }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (h clusterHeader) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	h.book.mu.Lock()
	defer h.book.mu.Unlock()
	return map[string]string{wire.ClusterKey: h.book.cluster}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (clusterHeader) RequireTransportSecurity() bool { return false }

// A foreignNode is a node from another cluster that responded at one of an endpoint's addresses.
type foreignNode struct {
	endpoint string
	membership
}

// learnCluster is learn for one of an endpoint's addresses, and also records the endpoint's
// cluster. It returns false if that is not the client's cluster. A node that has no cluster yet is
// polled again later.
func (b *addressBook) learnCluster(endpoint, address string, h *lockdv1.Hello) bool {
	ours := b.learn(address, h)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.given, endpoint) {
		return ours // advertised by a node; the address may have been reassigned since
	}
	if ours {
		delete(b.foreign, address)
	} else {
		b.foreign[address] = foreignNode{endpoint, membership{h.GetClusterId(), h.GetFleet()}}
	}
	if ours && clusterOf(h) != "" && b.clusterEndpoint == "" {
		b.clusterEndpoint = endpoint
	}
	if clusterOf(h) != "" || h.GetNode() == "" {
		b.clusterKnown[endpoint] = true
	}
	return ours
}

// setAddresses forgets other clusters' nodes at addresses that the endpoint no longer resolves to.
func (b *addressBook) setAddresses(endpoint string, addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.foreign, func(at string, s foreignNode) bool {
		return s.endpoint == endpoint && !slices.Contains(addresses, at)
	})
}

// endpointsToPoll returns the endpoints whose cluster is unknown or differs from the client's.
func (b *addressBook) endpointsToPoll() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var all []string
	for _, endpoint := range b.given {
		foreign := false
		for _, s := range b.foreign {
			foreign = foreign || s.endpoint == endpoint
		}
		if foreign || !b.clusterKnown[endpoint] {
			all = append(all, endpoint)
		}
	}
	return all
}

// clustersError returns a *ClustersError if the endpoints belong to different clusters, or nil.
func (b *addressBook) clustersError() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ours := &ClustersError{Clusters: make(map[string]string)}, b.clusterEndpoint
	for at, s := range b.foreign {
		if slices.Contains(b.predecessors, s.cluster) || b.mayJoin && s.replaces(membership{b.cluster, b.fleet}) {
			continue
		}
		e.Clusters[at] = s.cluster
		if at == ours { // it has left the client's cluster
			ours = ""
		}
	}
	if len(e.Clusters) == 0 {
		return nil
	}
	e.Clusters[cmp.Or(ours, "this client")] = b.cluster
	return e
}

// hasCluster reports whether the client's cluster is known.
func (b *addressBook) hasCluster() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cluster != ""
}

// forgetClusters forgets every cluster but the configured one, if any. It is only called before the
// first link, when the client is still free to use any cluster.
func (b *addressBook) forgetClusters(configured string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster = configured
	b.clusterEndpoint = ""
	b.predecessors, b.fleet = nil, ""
	clear(b.foreign)
	clear(b.clusterKnown)
}

// checkClusters returns a *ClustersError if the endpoints belong to different clusters. Until that
// changes, reads and calls that open a session fail with it. Existing sessions continue in their
// cluster.
func (b *Backend) checkClusters() error {
	b.leaveOutside()
	err, before := b.book.clustersError(), b.book.clusterConflict()
	if err == nil {
		b.book.conflict.Store(nil)
		return nil
	}
	b.book.conflict.Store(&err)
	b.mu.Lock()
	var out pending.Responses
	for a := range b.pending.All() {
		if a.Op == api.OpOpen && !a.State.mayHaveEffect() {
			b.fail(a, err, &out)
		}
	}
	close(b.linkChanged) // currentLink returns the error
	b.linkChanged = make(chan struct{})
	b.mu.Unlock()
	out.Deliver()
	if before == nil || before.Error() != err.Error() {
		b.log.Error("remote: endpoints of different clusters", "error", err)
	}
	return err
}

// clusterConflict returns the result of the last checkClusters.
func (b *addressBook) clusterConflict() error {
	if err := b.conflict.Load(); err != nil {
		return *err
	}
	return nil
}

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
