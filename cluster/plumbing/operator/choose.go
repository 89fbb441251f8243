package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// reachTimeout is how long the client looks for a node that responds, however long the action
	// may take.
	reachTimeout = 10 * time.Second
	// refusedTimeout is how long all endpoints may refuse connections. A restarting node listens
	// again within that time.
	refusedTimeout = 2 * time.Second
	// stragglerWait is how long the other endpoints have to name their cluster once one has
	// responded.
	stragglerWait = 500 * time.Millisecond
	// memberTimeout is how long a member that is not an endpoint has to respond. Its advertised
	// address might not be reachable from here.
	memberTimeout = 1500 * time.Millisecond
	// retryPause is the delay before the client looks for a node again.
	retryPause = 100 * time.Millisecond
)

// A node is the result of asking a target for its status.
type node struct {
	target
	status admin.Status
	err    error
	among  []*node // for the chosen node: the endpoints that were polled to find it
}

// responds reports whether the target is a node that can take an action. A node that denies its
// status counts: its response to the action names the missing right, and is audited.
func (n *node) responds() bool {
	return n.err == nil || errors.Is(n.err, backend.ErrForbidden) || errors.Is(n.err, backend.ErrUnsupported)
}

func (n *node) leads() bool { return n.status.Leader != "" && n.status.Leader == n.status.Node }

// rank orders nodes by how likely they are to complete an action. Every member forwards to the
// leader.
func (n *node) rank() (rank int) {
	s := &n.status
	spare := s.Fleet != nil && s.Fleet.Spare
	for _, good := range []bool{n.leads(), s.Leader != "", s.ClusterID != "" && !spare, n.err == nil} {
		rank *= 2
		if good {
			rank++
		}
	}
	return rank
}

// belongsTo reports whether the node serves the clients of a cluster.
func (n *node) belongsTo(cluster string) bool {
	return n.status.ClusterID == cluster || slices.Contains(n.status.Predecessors, cluster)
}

// replaces reports whether the node's cluster has taken over from another node's. A cluster can
// restore its own backup, and two can restore each other's: neither case has a successor.
func (n *node) replaces(other *node) bool {
	return n.belongsTo(other.status.ClusterID) && !other.belongsTo(n.status.ClusterID)
}

// Status returns the leader's status or, without a leader, another node's. The error is a
// *remote.UnreachedError if no node responds, and a *remote.ClustersError if the endpoints belong
// to different clusters.
func (c *Client) Status(ctx context.Context) (admin.Status, error) {
	c.chosen.Store(nil)
	n, err := c.choose(ctx)
	if err != nil {
		return admin.Status{}, err
	}
	return n.status, n.err
}

// StatusAt returns the status of the node at address (HOST:PORT), which can be in any cluster.
func (c *Client) StatusAt(ctx context.Context, address string) (admin.Status, error) {
	n := c.probe(ctx, target{address, address})
	return n.status, n.err
}

// A Reply is the status at one of an endpoint's addresses, or the reason why there is none.
type Reply struct {
	Endpoint, Address string
	admin.Status
	Err error
}

// StatusOfAll asks all addresses of the endpoints at once, and waits for each to respond or to time
// out. The replies are in the order of the endpoints, which can be in any cluster.
func (c *Client) StatusOfAll(ctx context.Context, endpoints []string) (all []Reply) {
	var lookups sync.WaitGroup
	for _, endpoint := range endpoints {
		lookups.Go(func() { c.AwaitLookup(ctx, endpoint) })
	}
	lookups.Wait()
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	for _, n := range c.poll(ctx, endpoints, responseTimeout) {
		all = append(all, Reply{n.endpoint, n.address, n.status, n.err})
	}
	return all
}

func (c *Client) probe(ctx context.Context, to target) *node {
	c.AwaitLookup(ctx, to.address)
	ctx, cancel := context.WithTimeout(ctx, 2*responseTimeout) // a server can also stall within the body
	defer cancel()
	n := &node{target: to}
	n.status, _, n.err = fetch[admin.Status](ctx, c, to, request{path: "/v1/status"}, "nodes")
	return n
}

// choose returns the node for actions. Its errors are those of Status.
func (c *Client) choose(ctx context.Context) (*node, error) {
	if n := c.chosen.Load(); n != nil {
		return n, nil
	}
	c.AwaitLookup(ctx, c.endpoints...)
	reaching, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	var unreached *remote.UnreachedError
	for began := time.Now(); ; {
		all := c.poll(reaching, c.endpoints, stragglerWait)
		best, err := c.best(all)
		if err != nil {
			return nil, err
		}
		if best != nil {
			best = c.improve(reaching, best)
			best.among = all
			c.chosen.Store(best)
			return best, nil
		}
		if unreached == nil || reaching.Err() == nil { // the deadline would hide the last round's reasons
			unreached = c.unreached(all)
		}
		if unreached.Refused() && time.Since(began) >= refusedTimeout || !wait.For(reaching, nil, retryPause) {
			return nil, unreached
		}
	}
}

// poll probes all addresses of the endpoints at once. It returns when all have responded or failed,
// or patience after the first response.
func (c *Client) poll(ctx context.Context, endpoints []string, patience time.Duration) (all []*node) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan *node)
	var probes sync.WaitGroup
	for _, endpoint := range endpoints {
		probes.Go(func() {
			resolved, _ := c.names.Resolve(ctx, endpoint) // the probe reports the error
			for _, address := range dial.Addresses(endpoint, resolved) {
				probes.Go(func() { results <- c.probe(ctx, target{endpoint, address}) })
			}
		})
	}
	go func() {
		probes.Wait()
		close(results)
	}()
	var stragglers *time.Timer
	for n := range results {
		all = append(all, n)
		if n.responds() && stragglers == nil {
			stragglers = time.AfterFunc(patience, cancel)
		}
	}
	if stragglers != nil {
		stragglers.Stop()
	}
	slices.SortStableFunc(all, func(a, b *node) int {
		return slices.Index(endpoints, a.endpoint) - slices.Index(endpoints, b.endpoint)
	})
	return all
}

// best returns the first of the highest-ranked nodes, or nil if none responds. It never guesses
// which of two clusters the operator means.
func (c *Client) best(all []*node) (best *node, err error) {
	replaced := func(n *node) bool {
		return slices.ContainsFunc(all, func(o *node) bool { return o.replaces(n) })
	}
	clusters, conflict := make(map[string]string), false
	if c.options.Cluster != "" {
		clusters["this client"] = c.options.Cluster
	}
	first := ""
	for _, n := range all {
		if !n.responds() || replaced(n) {
			continue
		}
		if id := n.status.ClusterID; id != "" {
			clusters[n.address], first = id, cmp.Or(first, id)
			conflict = conflict || id != first ||
				c.options.Cluster != "" && !n.belongsTo(c.options.Cluster) && !n.status.AwaitsBackup
		}
		if best == nil || n.rank() > best.rank() {
			best = n
		}
	}
	if conflict {
		return nil, &remote.ClustersError{Clusters: clusters}
	}
	return best, nil
}

// improve looks for the leader among the members that a node lists. That node might be cut off
// from the others, or have no log.
func (c *Client) improve(ctx context.Context, best *node) *node {
	if best.leads() || best.status.ClusterID == "" {
		return best
	}
	var members []string
	for _, m := range best.status.Nodes {
		if m.ID != best.status.Node && (best.status.Leader == "" || m.ID == best.status.Leader) {
			members = append(members, m.Address)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	for _, n := range c.poll(ctx, members, stragglerWait) {
		if n.status.ClusterID == best.status.ClusterID && n.rank() > best.rank() {
			best = n
		}
	}
	return best
}

// unreached reports the first error of each endpoint.
func (c *Client) unreached(all []*node) *remote.UnreachedError {
	e := new(remote.UnreachedError)
	sameEndpoint := func(a, b *node) bool { return a.endpoint == b.endpoint }
	for _, n := range slices.CompactFunc(slices.Clone(all), sameEndpoint) {
		e.Endpoints = append(e.Endpoints, remote.EndpointError{Endpoint: n.endpoint, Err: n.err})
	}
	return e
}

// act sends a request to the chosen node, and returns the body of its response, which must be of
// the given type. It chooses again only while nothing has been sent.
func (c *Client) act(ctx context.Context, q request, mediaType string) (io.ReadCloser, error) {
	for began := time.Now(); ; {
		n, err := c.choose(ctx)
		if err != nil {
			return nil, err
		}
		q.cluster = cmp.Or(n.status.ClusterID, c.options.Cluster) // another cluster can have the address by now
		body, sent, err := c.actAt(ctx, n.target, q, mediaType)
		if err == nil {
			return body, nil
		}
		c.chosen.CompareAndSwap(n, nil)
		leaderless := n.err == nil && n.status.Leader == "" && !errors.Is(err, backend.ErrOverloaded)
		switch {
		case sent && leaderless && errors.Is(err, backend.ErrUnavailable):
			return nil, fmt.Errorf("%w: %w", err, c.unreached(n.among))
		case sent:
			return nil, err
		case time.Since(began) >= reachTimeout || !wait.For(ctx, nil, retryPause):
			return nil, c.unreached([]*node{{target: n.target, err: err}})
		}
	}
}

// actAt is act for one node. If sent is false, the node has received nothing.
func (c *Client) actAt(
	ctx context.Context, to target, q request, mediaType string,
) (_ io.ReadCloser, sent bool, err error) {
	response, sent, err := c.send(ctx, to, q)
	if !sent {
		return nil, false, err
	}
	if err != nil {
		return nil, true, unknown(ctx, err)
	}
	body, err := bodyOf(response, mediaType)
	if errors.Is(err, ErrNotLockd) && response.StatusCode != http.StatusNotFound { // such as a proxy's timeout
		err = unknown(ctx, fmt.Errorf("the response is %s, and not a node's", response.Status))
	}
	return body, true, err
}
