//go:build linux

package testbed

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A selector picks the nodes that a fault hits.
type selector func(context.Context, *Rig, *rand.Rand) []*Node

func leader(ctx context.Context, r *Rig, rng *rand.Rand) []*Node {
	return []*Node{r.leaderOrAny(ctx, rng)}
}
func follower(ctx context.Context, r *Rig, rng *rand.Rand) []*Node {
	return []*Node{r.follower(ctx, rng)}
}
func randomNode(_ context.Context, r *Rig, rng *rand.Rand) []*Node { return []*Node{r.anyNode(rng)} }
func all(_ context.Context, r *Rig, _ *rand.Rand) []*Node          { return r.Nodes }

func majority(_ context.Context, r *Rig, rng *rand.Rand) (some []*Node) {
	for _, i := range rng.Perm(len(r.Nodes))[:len(r.Nodes)/2+1] {
		some = append(some, r.Nodes[i])
	}
	return some
}

func allButOne(_ context.Context, r *Rig, rng *rand.Rand) []*Node {
	spared := rng.IntN(len(r.Nodes))
	return slices.Concat(r.Nodes[:spared], r.Nodes[spared+1:])
}

func anyUp(nodes ...*Node) bool { return slices.ContainsFunc(nodes, (*Node).Up) }

// anyNode returns a random node, preferring one that is running and not paused.
func (r *Rig) anyNode(rng *rand.Rand) *Node {
	order := rng.Perm(len(r.Nodes))
	for _, i := range order {
		if n := r.Nodes[i]; n.Up() {
			return n
		}
	}
	return r.Nodes[order[0]]
}

// leaderOrAny returns the leader, or any node if no leader is known.
func (r *Rig) leaderOrAny(ctx context.Context, rng *rand.Rand) *Node {
	if n := r.Leader(ctx); n != nil {
		return n
	}
	return r.anyNode(rng)
}

func (r *Rig) follower(ctx context.Context, rng *rand.Rand) *Node {
	leader := r.leaderOrAny(ctx, rng)
	others := slices.DeleteFunc(slices.Clone(r.Nodes), func(n *Node) bool { return n == leader })
	return others[rng.IntN(len(others))]
}

func (r *Rig) hostsOf(nodes ...*Node) (hosts []*netns.Host) {
	for _, n := range nodes {
		hosts = append(hosts, r.net.Hosts[1+slices.Index(r.Nodes, n)])
	}
	return hosts
}

func (r *Rig) nodesOn(hosts []*netns.Host) (nodes []*Node) {
	for _, h := range hosts {
		nodes = append(nodes, r.Nodes[slices.Index(r.net.Hosts, h)-1])
	}
	return nodes
}

func idsOf(nodes []*Node) (text string) {
	for i, n := range nodes {
		if i > 0 {
			text += " "
		}
		text += n.ID
	}
	return text
}
