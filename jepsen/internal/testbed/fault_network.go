//go:build linux

package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// A dropSelector returns the packets to drop and the affected nodes.
type dropSelector func(ctx context.Context, r *Rig, rng *rand.Rand) (drops []drop, hit string)

func networkFaults() []Fault {
	cut, gossip := drop{percent: 100}, drop{percent: 100, gossip: true}
	return []Fault{
		packetLoss("cut the leader off", atNode(leader, true, true, cut)),
		packetLoss("cut a node off", atNode(randomNode, true, true, cut)),
		packetLoss("the leader cannot receive", atNode(leader, true, false, cut)),
		packetLoss("the leader cannot send", atNode(leader, false, true, cut)),
		packetLoss("two nodes see only the third", func(_ context.Context, r *Rig, rng *rand.Rand) ([]drop, string) {
			a := 1 + rng.IntN(len(r.Nodes))
			b := 1 + a%len(r.Nodes)
			return []drop{{from: a, to: b, percent: 100}, {from: b, to: a, percent: 100}},
				r.Nodes[a-1].ID + " " + r.Nodes[b-1].ID
		}),
		packetLoss("one-way ring", func(_ context.Context, r *Rig, _ *rand.Rand) (lost []drop, _ string) {
			for i := range r.Nodes { // in a ring
				next := 1 + (i+1)%len(r.Nodes)
				lost = append(lost, drop{from: next, to: 1 + i, percent: 100})
			}
			return lost, "all"
		}),
		packetLoss("all cut apart", betweenHosts(cut, 1)),
		packetLoss("a fifth of the packets are lost", betweenHosts(drop{percent: 20}, 0)),
		packetLoss("half of the packets are lost", betweenHosts(drop{percent: 50}, 1)),
		packetLoss("peer connections are reset", betweenHosts(drop{percent: 30, reset: true}, 1)),
		packetLoss("gossip is lost", betweenHosts(gossip, 1)),
		packetLoss("clients' connections are reset", fromClients(drop{percent: 5, reset: true}, all)),
		packetLoss("clients do not reach the leader", fromClients(cut, leader)),
		{Name: "all traffic is delayed", target: targetNetwork, probe: canRedirect, begin: delayTraffic},
		{Name: "killed while catching up", target: targetNetwork, begin: killCatchingUp},
	}
}

func packetLoss(name string, selected dropSelector) Fault {
	return Fault{Name: name, target: targetNetwork, begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error,
		string, error) {
		drops, hit := selected(ctx, r, rng)
		undo, err := r.net.addRules(rules{drops: drops})
		return undo, hit, err
	}}
}

// atNode drops a node's inbound or outbound peer traffic, or both. Clients can still reach all
// nodes.
func atNode(who selector, in, out bool, d drop) dropSelector {
	return func(ctx context.Context, r *Rig, rng *rand.Rand) ([]drop, string) {
		n := who(ctx, r, rng)[0]
		return r.dropsAt(r.hostOf(n), in, out, d), n.ID
	}
}

func (r *Rig) dropsAt(i int, in, out bool, d drop) (lost []drop) {
	for k := 1; k <= len(r.Nodes); k++ {
		if k == i {
			continue
		}
		if in {
			d.from, d.to = k, i
			lost = append(lost, d)
		}
		if out {
			d.from, d.to = i, k
			lost = append(lost, d)
		}
	}
	return lost
}

// betweenHosts drops packets between all hosts numbered from or higher. Host 0 runs the clients.
func betweenHosts(d drop, from int) dropSelector {
	return func(_ context.Context, r *Rig, _ *rand.Rand) (lost []drop, to string) {
		for d.from = from; d.from <= len(r.Nodes); d.from++ {
			for d.to = from; d.to <= len(r.Nodes); d.to++ {
				if d.from != d.to {
					lost = append(lost, d)
				}
			}
		}
		return lost, "all"
	}
}

// fromClients drops what clients send to some nodes.
func fromClients(d drop, who selector) dropSelector {
	return func(ctx context.Context, r *Rig, rng *rand.Rand) (lost []drop, to string) {
		nodes := who(ctx, r, rng)
		for _, n := range nodes {
			d.to = r.hostOf(n)
			lost = append(lost, d)
		}
		return lost, idsOf(nodes)
	}
}

// delayTraffic delays all traffic to nodes, by a different amount for each host.
func delayTraffic(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	var proxies []*delayProxy
	undo := func() error {
		for _, d := range proxies {
			d.close()
		}
		return nil
	}
	ports := make(map[int]int)
	for host := range r.net.hosts {
		d, err := r.net.startDelayProxy(host, time.Duration(5+rng.IntN(100))*time.Millisecond)
		if err != nil {
			return nil, "", errors.Join(err, undo())
		}
		proxies = append(proxies, d)
		ports[host] = d.port()
	}
	remove, err := r.net.addRules(rules{redirects: ports})
	if err != nil {
		return nil, "", errors.Join(err, undo())
	}
	// Existing connections bypass the proxies, so reset them to force a redial.
	drops, _ := betweenHosts(drop{percent: 100, reset: true}, 0)(nil, r, nil)
	again, err := r.net.addRules(rules{drops: drops})
	time.Sleep(100 * time.Millisecond)
	err = errors.Join(err, again())
	return func() error { return errors.Join(remove(), undo()) }, "all", err
}

// killCatchingUp partitions a follower until the other nodes have compacted entries that it lacks,
// and then kills it while it catches up.
func killCatchingUp(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.follower(ctx, rng)
	heal, err := r.net.addRules(rules{drops: r.dropsAt(r.hostOf(n), true, true, drop{percent: 100})})
	return func() error {
		if err := heal(); err != nil {
			return err
		}
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
		n.kill()
		return r.Start()
	}, n.ID, err
}
