package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A fleet that restarts without its directories is a new cluster, which knows of no predecessor.
// Its clients join it by the rules in test/conformance/PROTOCOL.md#a-new-fleet. Until they
// can, it is an outage to them.
//
// # Safety
//
// Invariant: a client never relies on two clusters, and leaves its own only for a fleet that a
// restart of the client would join too.
//
// Assumptions:
//
//   - No session has a valid lease or a lost grant within its grace period. Enforced by
//     [Backend.reliance]. None gets one afterwards, because [Backend.joinFleet] ends them all.
//   - No known address leads to the old cluster. Enforced by [memberships.obstacle].
//   - A cluster that responds nowhere has ended. Left to the user: "Two clusters" in
//     docs/reference/fleet.md.

// A membership is what a node says about its cluster. It is zero if no node has responded.
type membership struct{ cluster, fleet string }

func membershipOf(h *lockdv1.Hello) membership { return membership{clusterOf(h), h.GetFleet()} }

// memberships are the last dial's result at each address, since a node last served the client.
type memberships struct {
	found     map[string]membership
	settledAt time.Time // from when silence counts
}

// A dialPlan lists the addresses that a search dials.
type dialPlan struct{ configured, learned []string }

// record adds the result of a dial. When an endpoint first leads to a successor, the other
// addresses must be dialed again: their failures might have been the client's own outage.
func (s *memberships) record(address string, found, own membership, plan dialPlan) {
	if s.successor(own, plan) == "" {
		//fault:joins-on-old-failures .Add(settleTime) -> .Add(0)
		*s = memberships{make(map[string]membership), time.Now().Add(settleTime)}
	}
	s.found[address] = found
	if found.cluster == "" && time.Now().Before(s.settledAt) {
		delete(s.found, address)
	}
}

// successor returns another cluster of the client's fleet that an endpoint leads to, or "".
func (s *memberships) successor(own membership, plan dialPlan) string {
	for _, address := range plan.configured {
		if m := s.found[address]; m.replaces(own) {
			return m.cluster
		}
	}
	return ""
}

// replaces reports whether m is another cluster of the same fleet.
func (m membership) replaces(own membership) bool {
	//fault:joins-another-fleet m.fleet == own.fleet -> true
	return own.fleet != "" && m.fleet == own.fleet && m.cluster != "" && m.cluster != own.cluster
}

// obstacle returns why the addresses do not agree on a cluster, or nil. A silent one does not
// object, because the fleet can form without it. A learned address might have passed to another
// service, so only the client's own fleet counts there.
func (s *memberships) obstacle(next membership, plan dialPlan) error {
	for i, address := range slices.Concat(plan.configured, plan.learned) {
		m, tried := s.found[address]
		if !tried {
			return fmt.Errorf("%s has yet to respond", address)
		}
		//fault:joins-beside-the-old-cluster false
		if m.cluster != "" && m != next && (i < len(plan.configured) || m.fleet == next.fleet) {
			return fmt.Errorf("%s belongs to cluster %s: run lockd status on each", address, m.cluster)
		}
	}
	return nil
}

// followFleet records the result of a dial, and joins the fleet's new cluster if the client can.
func (c *connector) followFleet(result dialResult) {
	b := c.b
	//fault:joins-despite-cluster-option b.options.Cluster != "" -> false
	if b.options.Cluster != "" || b.responsiveLink() != nil {
		c.memberships = memberships{}
		b.book.noteNewFleet(false, nil)
		return
	}
	var found membership
	if result.link != nil {
		found = membershipOf(result.link.hello.Load())
	}
	own, plan := b.book.own(), b.dialPlan()
	c.memberships.record(result.target.address, found, own, plan)
	next := membership{c.memberships.successor(own, plan), own.fleet}
	if next.cluster == "" {
		b.book.noteNewFleet(true, nil)
		return
	}
	why := c.memberships.obstacle(next, plan)
	if why == nil {
		//fault:joins-under-own-grants skip
		why = b.reliance()
	}
	if why != nil {
		b.book.noteNewFleet(true, fmt.Errorf("the fleet has a new cluster, which this client cannot join yet: %w", why))
		return
	}
	c.closeLink()
	b.joinFleet(next.cluster)
	b.outages.Warn("lockd: joined the fleet's new cluster, because the previous one is gone",
		"fleet", own.fleet, "cluster", next.cluster, "previous", own.cluster)
}

func (b *Backend) dialPlan() dialPlan {
	given := b.book.given
	var plan dialPlan
	if b.options.dialsMembers() {
		plan.learned = b.book.endpoints()[len(given):]
	}
	for _, endpoint := range given {
		plan.configured = append(plan.configured, b.addressesOf(endpoint)...)
	}
	return plan
}

var errSessionInUse = errors.New("one of its sessions is in use")

// reliance returns why a session still needs its cluster, or nil.
func (b *Backend) reliance() error {
	var checks []func() error
	b.mu.Lock()
	for _, s := range b.sessions {
		if s.reliance != nil {
			checks = append(checks, s.reliance)
		} else if s.inUse() {
			checks = append(checks, func() error { return errSessionInUse })
		}
	}
	b.mu.Unlock() // a session calls the backend with its own mutex held
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// joinFleet ends all sessions, so that none of their commands reaches the new cluster.
func (b *Backend) joinFleet(cluster string) {
	var out pending.Responses
	b.mu.Lock()
	b.link = nil
	for _, s := range b.sessions {
		b.endSession(s, &api.Result{Status: api.StatusSessionGone}, &out)
	}
	b.mu.Unlock()
	out.Deliver()
	b.book.join(cluster)
}

// Membership returns a context that ends when the backend joins its fleet's next cluster, before
// any command reaches that.
func (b *Backend) Membership() context.Context {
	b.book.mu.Lock()
	defer b.book.mu.Unlock()
	if b.book.membership == nil {
		b.book.membership, b.book.endMembership = context.WithCancel(context.Background())
	}
	return b.book.membership
}

// own returns the client's cluster and its fleet.
func (b *addressBook) own() membership {
	b.mu.Lock()
	defer b.mu.Unlock()
	return membership{b.cluster, b.fleet}
}

// join makes a fleet's new cluster the client's, and forgets all about the old one.
func (b *addressBook) join(cluster string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.follow(cluster)
	b.members, b.predecessors = nil, nil
	b.joinObstacle = nil
	clear(b.foreign)
	if b.membership != nil {
		b.endMembership()
		b.membership = nil
	}
}

// noteNewFleet records whether the client would join a new cluster, and what keeps it from one.
func (b *addressBook) noteNewFleet(mayJoin bool, obstacle error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mayJoin, b.joinObstacle = mayJoin, obstacle
}

// obstacleToJoining returns why the client does not join the fleet's new cluster, if it has one.
func (b *addressBook) obstacleToJoining() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.joinObstacle
}
