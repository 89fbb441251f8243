//go:build linux

package testbed

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// fromCatalog adapts faults of package nemesis.
func fromCatalog(on target, catalog []nemesis.Fault) (faults []Fault) {
	for _, f := range catalog {
		begin := func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
			hosts, hit := r.selectHosts(ctx, f.Target, rng)
			undo := f.Inject(r.cluster(rng), hosts)
			if undo == nil {
				return nil, hit, errCannotAct
			}
			return undo, hit, nil
		}
		faults = append(faults, Fault{Name: f.Name, target: on, begin: begin})
	}
	return faults
}

func (r *Rig) selectHosts(ctx context.Context, t nemesis.Target, rng *rand.Rand) (_ []*netns.Host, hit string) {
	var who selector
	switch t {
	case nemesis.Holder:
		return r.net.Hosts[:1], "the clients"
	case nemesis.Leader:
		who = leader
	case nemesis.Follower:
		who = follower
	case nemesis.AnyServer:
		who = randomNode
	case nemesis.Majority:
		who = majority
	case nemesis.AllServers:
		who = all
	}
	nodes := who(ctx, r, rng)
	return r.hostsOf(nodes...), idsOf(nodes)
}

func (r *Rig) cluster(rng *rand.Rand) *nemesis.Cluster {
	// ifAny begins a fault unless none of its nodes is in the state that it needs.
	ifAny := func(state func(*Node) bool, begin func([]*Node) nemesis.Undo) func([]*netns.Host) nemesis.Undo {
		return func(hosts []*netns.Host) nemesis.Undo {
			if nodes := r.nodesOn(hosts); slices.ContainsFunc(nodes, state) {
				return begin(nodes)
			}
			return nil
		}
	}
	down := r.hostsOf(slices.DeleteFunc(slices.Clone(r.Nodes), (*Node).Up)...)
	return &nemesis.Cluster{
		Network: r.net,
		Servers: r.hostsOf(r.Nodes...),
		Kill:    ifAny((*Node).Running, func(nodes []*Node) nemesis.Undo { return r.stopNodes(nodes, syscall.SIGKILL) }),
		Pause:   ifAny((*Node).Up, pauseNodes),
		Delay:   func() time.Duration { return time.Duration(5+rng.IntN(100)) * time.Millisecond },
		Down:    func(h *netns.Host) bool { return slices.Contains(down, h) },
	}
}

func networkFaults() []Fault {
	faults := fromCatalog(targetNetwork, nemesis.NetworkFaults())
	large := slices.IndexFunc(faults, func(f Fault) bool { return f.Name == nemesis.LargePacketLoss })
	faults[large] = withLargeAcquire(faults[large])
	return append(faults, Fault{Name: "catch-up-kill", target: targetNetwork, begin: killCatchingUp})
}

// partition drops a node's peer traffic. Clients can still reach it.
func (r *Rig) partition(n *Node, rng *rand.Rand) (heal func() error) {
	c := r.cluster(rng)
	c.Down = nil // the caller might restart nodes before it heals
	return nemesis.Named("server-partition").Inject(c, r.hostsOf(n))
}

// killCatchingUp partitions a follower until the other nodes have compacted entries that it lacks,
// and then kills it while it catches up.
func killCatchingUp(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.follower(ctx, rng)
	if !anyUp(n) {
		return nil, "", errCannotAct
	}
	heal := r.partition(n, rng)
	return func() error {
		if err := heal(); err != nil {
			return err
		}
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
		n.kill()
		return r.Start()
	}, n.ID, nil
}
