package bootstrap

import (
	"context"
	"errors"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// probeAll calls every known address, and returns the time until the next round.
func (d *Driver) probeAll(ctx context.Context, calls *sync.WaitGroup, ask []string) time.Duration {
	d.mu.Lock()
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
	interval := probeInterval
	if _, found := d.formation.cluster(d.now()); found {
		interval = probeIntervalIdle
	}
	return interval + mathrand.N(interval/4)
}

// report returns what this node tells others about itself. The caller holds mu.
func (d *Driver) report() peers.Report {
	r := d.formation.report(d.now())
	r.MoveState = d.Peers.MoveState()
	return r
}

// answered tells whether an error proves that a node has answered.
func answered(err error) bool {
	var refused *transport.RefusedError
	return errors.Is(err, transport.ErrKey) || errors.Is(err, transport.ErrCluster) || errors.Is(err, transport.ErrSelf) ||
		errors.As(err, &refused)
}

// call sends q to an address, and records the replies. If the address is a name from Join, it calls
// all addresses of that name.
func (d *Driver) call(ctx context.Context, address string, q peers.Request) {
	places := []string{address}
	joined := slices.Contains(d.Seeds, address)
	if joined {
		places = member.Resolve(ctx, address)
	}
	heard := make([]callResult, len(places))
	var calls sync.WaitGroup
	for i, place := range places {
		calls.Go(func() { heard[i] = d.askAt(ctx, place, q, joined) })
	}
	calls.Wait()
	if ctx.Err() != nil && !slices.ContainsFunc(heard, func(s callResult) bool { return s.err == nil }) {
		return
	}
	d.mu.Lock()
	delete(d.calls, address)
	delete(d.callErrors, address)
	at := seedState{size: sizeOf(places)}
	for _, s := range heard {
		switch {
		case s.err == nil:
			d.formation.observe(d.now(), s.reply.From)
			at.nodes = append(at.nodes, s.reply.From.Ref)
			d.formation.heardOfID(s.reply.From, s.reply.Refusal.Code == peers.RefusedIDInUse)
			if !d.formation.self.Cluster.Known() { // else the answer is older than this node's admission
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
		d.formation.seedAnswered(address, at)
	}
	d.mu.Unlock()
	d.wake()
}

type callResult struct {
	reply peers.Reply
	err   error
}

// askAt sends q to one address. If it belongs to Join and does not answer, it tries the port below.
func (d *Driver) askAt(ctx context.Context, place string, q peers.Request, joined bool) callResult {
	a, err := d.Peers.Ask(ctx, place, q)
	if err != nil && !answered(err) && joined {
		// Join may contain gossip addresses. The node itself listens on the port below.
		if beneath, ok := member.PortBelow(place); ok {
			if b, errBeneath := d.Peers.Ask(ctx, beneath, q); errBeneath == nil || answered(errBeneath) {
				a, err = b, errBeneath
			}
		}
	}
	return callResult{a, err}
}
