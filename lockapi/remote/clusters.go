package remote

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/pending"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// A ClustersError says that the endpoints belong to different clusters. Each of them would
// grant the same locks, and the client cannot know which was meant, so it opens no session and
// reads nothing. errors.Is finds ErrInvalid.
type ClustersError struct {
	// Clusters has the ids of the clusters by endpoint, or by address if an endpoint has
	// several. If the endpoint that had named the client's cluster has left it, that is the one of "this client".
	Clusters map[string]string
}

// Error implements error.
func (e *ClustersError) Error() string {
	var all []string
	for _, endpoint := range slices.Sorted(maps.Keys(e.Clusters)) {
		all = append(all, endpoint+" to "+e.Clusters[endpoint])
	}
	return fmt.Sprintf("%v: the endpoints belong to different clusters, which would grant the same locks: %s. Use endpoints of one cluster; "+
		"if the nodes should have formed one, run lockd status at each; if one was lost and the other takes its place, restore its backup there", backend.ErrInvalid, strings.Join(all, ", "))
}

// Unwrap returns ErrInvalid.
func (e *ClustersError) Unwrap() error { return backend.ErrInvalid }

// A foreignNode is a node of another cluster that answered at an address of an endpoint.
type foreignNode struct{ endpoint, cluster string }

// learnCluster learns from the node at an address of an endpoint, and notes which cluster the
// endpoint belongs to. It returns false if that is not the client's cluster. A node that
// belongs to no cluster yet is asked again later.
func (b *addressBook) learnCluster(endpoint, address string, h *lockdv1.Hello) bool {
	ours := b.learn(address, h)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.given, endpoint) {
		return ours // learnt from nodes; the address may belong to another cluster by now
	}
	if ours {
		delete(b.foreign, address)
	} else {
		b.foreign[address] = foreignNode{endpoint, h.GetClusterId()}
	}
	if ours && clusterOf(h) != "" && b.clusterEndpoint == "" {
		b.clusterEndpoint = endpoint
	}
	if clusterOf(h) != "" || h.GetNode() == "" {
		b.clusterKnown[endpoint] = true
	}
	return ours
}

// setAddresses forgets nodes of other clusters at addresses that the endpoint no longer has.
func (b *addressBook) setAddresses(endpoint string, addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.foreign, func(at string, s foreignNode) bool {
		return s.endpoint == endpoint && !slices.Contains(addresses, at)
	})
}

// endpointsToAsk returns the endpoints that have not said which cluster they belong to, or that
// belong to another than the client's.
func (b *addressBook) endpointsToAsk() []string {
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

// clustersError returns a *ClustersError if the endpoints belong to different clusters, else
// nil.
func (b *addressBook) clustersError() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ours := &ClustersError{Clusters: make(map[string]string)}, b.clusterEndpoint
	for at, s := range b.foreign {
		if slices.Contains(b.predecessors, s.cluster) {
			continue
		}
		if e.Clusters[at] = s.cluster; at == ours { // it has left the client's cluster
			ours = "this client"
		}
	}
	if len(e.Clusters) == 0 {
		return nil
	}
	e.Clusters[ours] = b.cluster
	return e
}

// noteConnected notes that there is a first link.
func (b *addressBook) noteConnected() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.connected = true
}

// hasConnected tells whether there was a link. Before the first one, all endpoints get time to
// say which cluster they belong to.
func (b *addressBook) hasConnected() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.connected
}

// hasCluster tells whether it is known which cluster is the client's.
func (b *addressBook) hasCluster() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cluster != ""
}

// forgetClusters forgets which cluster is the client's. It is called only before the first
// link, when the client may still use any cluster.
func (b *addressBook) forgetClusters() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster, b.clusterEndpoint, b.predecessors = "", "", nil
	clear(b.foreign)
	clear(b.clusterKnown)
}

// checkClusters returns a *ClustersError if the endpoints belong to different clusters. Until
// that changes, calls that open or resume a session, or read, fail with it. Open sessions
// continue in their cluster.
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
		if opensOrResumes(a.Op) && !a.State.mayHaveEffect() {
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

func opensOrResumes(op fsm.Op) bool { return op == fsm.OpOpen || op == fsm.OpResume }

// askEndpoints asks endpoints that have not answered yet, or belong to another cluster than the one in use, at growing intervals.
func (b *Backend) askEndpoints() {
	for pause := askMin; wait.For(b.ctx, nil, pause); pause = min(2*pause, askMax) {
		endpoints := b.book.endpointsToAsk()
		if len(endpoints) == 0 {
			continue // one may belong to another cluster later
		}
		ctx, cancel := context.WithCancel(b.ctx)
		results := make(chan dialResult)
		for _, endpoint := range endpoints {
			b.dialEndpoint(ctx, endpoint, results)
		}
		for running := len(endpoints); running > 0; {
			select {
			case <-ctx.Done():
				running = 0
			case got := <-results:
				if running += got.moreAddresses; got.moreAddresses > 0 {
					continue
				}
				running--
				if got.link != nil {
					b.book.learnCluster(got.endpoint, got.link.address, got.link.hello.Load())
					got.link.close()
				}
			}
		}
		cancel()
		_ = b.checkClusters()
	}
}
