package bootstrap

import (
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// probeAll calls every known address, and returns the delay until the next round.
func (d *Driver) probeAll(ctx context.Context, calls *sync.WaitGroup, ask []string) time.Duration {
	d.lock()
	defer d.mu.Unlock()
	if d.Hints != nil {
		d.formation.addHints(d.now(), d.Hints())
	}
	addresses := d.formation.addresses()
	for address := range d.callErrors {
		if !slices.Contains(addresses, address) {
			delete(d.callErrors, address)
		}
	}
	for _, address := range addresses {
		if d.calls[address] {
			continue
		}
		d.calls[address] = true
		q := peers.Request{Kind: peers.RequestProbe, From: d.report()}
		if slices.Contains(ask, address) {
			q.Kind = peers.RequestPromise
		}
		calls.Go(func() { d.call(ctx, address, q) })
	}
	if len(addresses) == 0 && d.Expect == 0 { // this node can only be added
		return wait.Tick(probeIntervalIdle)
	}
	if len(addresses) == 0 { // no calls to spread
		return wait.Tick(probeInterval)
	}
	interval := probeInterval
	if _, found := d.formation.cluster(d.now()); found {
		interval = probeIntervalIdle
	}
	return interval + mathrand.N(interval/4)
}

// report returns this node's report. The caller holds mu.
func (d *Driver) report() peers.NodeReport {
	r := d.formation.report(d.now())
	r.MoveState = d.Peers.MoveState()
	return r
}

// call sends q to an address and records the replies. If the address is a DNS name from Join, it
// calls all of the name's addresses.
func (d *Driver) call(ctx context.Context, address string, q peers.Request) {
	joined := slices.Contains(d.Seeds, address)
	heard, size := d.askAll(ctx, address, joined, q)
	if ctx.Err() != nil && !slices.ContainsFunc(heard, func(s callResult) bool { return s.err == nil }) {
		return
	}
	d.lock()
	delete(d.calls, address)
	delete(d.callErrors, address)
	at := seedState{size: size}
	for _, s := range heard {
		switch {
		case s.err == nil:
			d.formation.observe(d.now(), s.reply.From)
			at.nodes = append(at.nodes, s.reply.From.Ref)
			d.formation.recordIDConflict(s.reply.From, s.reply.Refusal.Code == peers.RefusedIDInUse)
			if !d.formation.self.Cluster.Known() { // otherwise the reply predates this node's admission
				_ = d.Peers.HandleRefusal(s.reply.From.ID, s.reply.Refusal)
			}
		case errors.Is(s.err, transport.ErrSelf):
			at.nodes = append(at.nodes, d.formation.self.Ref)
		default:
			at.silent++
			d.callErrors[address] = s.err
		}
	}
	if joined {
		d.formation.recordSeed(address, at)
	}
	d.mu.Unlock()
	d.wake()
}

// askAll returns the results at each address of a seed, or at any other address, and how many nodes
// that stands for.
func (d *Driver) askAll(ctx context.Context, address string, isSeed bool, q peers.Request) ([]callResult, int) {
	resolved := []string{address}
	if isSeed {
		var err error
		// An old answer might omit a node that has a cluster, so a failure makes the seed silent.
		if resolved, err = d.Peers.Names.Resolve(ctx, address); err != nil {
			return []callResult{{err: err}}, 1
		}
	}
	heard := make([]callResult, len(resolved))
	var calls sync.WaitGroup
	for i, target := range resolved {
		calls.Go(func() { heard[i] = d.ask(ctx, target, q) })
	}
	calls.Wait()
	return heard, countNodes(resolved)
}

// ask calls one node. The reply of a build that this node would refuse is an error, so that no
// cluster forms with it, or without it.
func (d *Driver) ask(ctx context.Context, address string, q peers.Request) callResult {
	reply, err := d.Peers.Ask(ctx, address, q)
	if err != nil {
		return callResult{err: err}
	}
	if older := d.Peers.CheckLevel(reply.From.Level); older != (peers.Refusal{}) {
		return callResult{err: fmt.Errorf("it runs an older build, and this node %s", older.Reason)}
	}
	return callResult{reply: reply}
}

type callResult struct {
	reply peers.Reply
	err   error
}
