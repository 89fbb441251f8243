package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

const (
	// probeTimeout is how long a node has to return its status.
	probeTimeout = 2 * time.Second
	// probeInterval separates the two samples. It is long enough to reveal lag and a 1% clock
	// drift.
	probeInterval = 2 * time.Second
)

// A cluster is what doctor needs of an *operator.Client.
type cluster interface {
	// Status queries the leader, if there is one.
	Status(context.Context) (admin.Status, error)
	StatusAt(ctx context.Context, address string) (admin.Status, error)
	AwaitLookup(ctx context.Context, addresses ...string)
}

// A fetcher returns the findings of the first node that responds. It tries the preferred addresses
// before the configured endpoints.
type fetcher func(preferred ...string) ([]diagnose.Finding, error)

// examine probes every member, and merges the results with one node's findings. It needs neither
// a leader nor a quorum, and fails only if no node responds.
func examine(ctx context.Context, c cluster, fetch fetcher) (*diagnosis, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	probes := make([]diagnose.Probe, len(status.Nodes))
	timeout := wait.Scaled(probeTimeout, status.Condition.HeartbeatTimeout) // a member can be as far from here
	var probing, firstPoll sync.WaitGroup
	defer firstPoll.Wait() // a node that is down makes both polls slow, so they overlap
	for i, member := range status.Nodes {
		probing.Go(func() {
			p := &probes[i]
			p.NodeStatus = member
			p.First, p.Err = sample(ctx, c, p.Address, timeout)
			if p.Err != nil {
				return
			}
			if p.ID == status.Node { // a node detects lag by comparing two polls: trigger the first
				firstPoll.Go(func() { _, _ = fetch(p.Address) })
			}
			wait.For(ctx, nil, probeInterval)
			p.Second, p.Err = sample(ctx, c, p.Address, timeout)
		})
	}
	probing.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	reason := whyIndirect(probes)
	indirect := reason != ""
	if indirect {
		probes = nil
		firstPoll.Go(func() { _, _ = fetch() })
		wait.For(ctx, nil, probeInterval)
	}
	var reachable []string
	for _, p := range probes {
		switch {
		case p.Err != nil:
		case p.ID == status.Node:
			reachable = slices.Insert(reachable, 0, p.Address)
		default:
			reachable = append(reachable, p.Address)
		}
	}
	fromNode, err := fetch(reachable...)
	if err != nil {
		return nil, err
	}
	all := append([]diagnose.Finding{}, diagnose.AddProbes(fromNode, probes)...) // never null
	r := &diagnosis{
		Nodes: max(1, len(reachable)), Findings: all, Indirect: indirect, status: status, whyIndirect: reason,
		Healthy: !slices.ContainsFunc(all, func(f diagnose.Finding) bool { return f.AffectsHealth() }),
	}
	if indirect {
		alive := slices.DeleteFunc(slices.Clone(status.Nodes), func(n admin.NodeStatus) bool { return !n.Alive })
		r.Nodes = max(1, len(alive))
	}
	r.addFleet(probes)
	return r, nil
}

// whyIndirect returns why the failed probes say nothing about the members, or "". If no member has
// responded at its own address, the status came through a proxy or a tunnel.
func whyIndirect(probes []diagnose.Probe) string {
	describe := func(p diagnose.Probe) string {
		return cli.Printable(fmt.Sprintf("%s at %s: %v", p.ID, p.Address, p.Err))
	}
	responded := false
	for _, p := range probes {
		if errors.Is(p.Err, operator.ErrNotEndpoint) {
			return fmt.Sprintf(restrictedReason, describe(p))
		}
		responded = responded || p.First.Node != "" || errors.Is(p.Err, lockapi.ErrForbidden)
	}
	if responded || len(probes) == 0 {
		return ""
	}
	return fmt.Sprintf(unreachedReason, describe(probes[0]))
}

func sample(ctx context.Context, c cluster, address string, timeout time.Duration) (s diagnose.Sample, err error) {
	c.AwaitLookup(ctx, address) // a slow name server says nothing about the node
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.Sent = time.Now()
	s.Status, err = c.StatusAt(ctx, address)
	s.Received = time.Now()
	return s, err
}
