package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// addRetryInterval is the time between two attempts to add a node.
const addRetryInterval = 50 * time.Millisecond

// foundCluster creates the cluster, or continues where it was interrupted, until all founding nodes
// are voters.
func (d *Driver) foundCluster(ctx context.Context) error {
	bootstrapped := make(chan error, 1)
	go func() { bootstrapped <- d.Hooks.Bootstrap() }()
	select {
	case err := <-bootstrapped:
		if err != nil {
			return fmt.Errorf("cluster: bootstrap: %w", err)
		}
	case <-ctx.Done(): // if the storage fails, raft never answers
		return context.Cause(ctx)
	}
	// The first entries have the level, so that the cluster never serves clients at a lower one.
	begin := func() error { return d.Hooks.Begin(ctx, d.Identity.Record()) }
	for err := begin(); err != nil; err = begin() {
		d.setAddStatus(fmt.Sprintf("founded cluster %s and begins its log: %v", d.Identity.ClusterID(), err))
		if err := d.wait(ctx, addRetryInterval); err != nil {
			return err
		}
	}
	for {
		why, err := d.addFounders(ctx)
		if err != nil {
			return err
		}
		d.setAddStatus(why)
		if why == "" {
			break
		}
		if err := d.wait(ctx, addRetryInterval); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.formation.self
	next.InitialMembers, next.AwaitBackup = nil, false
	return d.save(next)
}

// addFounders tries to add the founding nodes that were not added yet, and saves which were. It returns why one is still
// missing; "" if none is. If one is down, it goes on with the next: clients are served once there is a majority.
//
// A node that this one sees among the voters may not be one for good: the entry may be on this disk only, and missing in the
// log of the next leader. So each node is added, again if necessary, until the leader has confirmed it.
func (d *Driver) addFounders(ctx context.Context) (why string, err error) {
	for i, p := range d.Identity.Record().InitialMembers {
		if p.Added {
			continue
		}
		if err := d.AddFounder(ctx, p); err != nil {
			why = cmp.Or(why, fmt.Sprintf("founded cluster %s and is adding node %s: %v", d.Identity.ClusterID(), p.ID, withoutPorts(err)))
			continue
		}
		d.mu.Lock()
		next := d.formation.self
		next.InitialMembers = slices.Clone(next.InitialMembers)
		next.InitialMembers[i].Added = true
		err := d.save(next)
		d.mu.Unlock()
		if err != nil {
			return "", err
		}
	}
	return why, nil
}

// setAddStatus sets and logs what the founding node is doing.
func (d *Driver) setAddStatus(why string) {
	d.mu.Lock()
	d.addStatus = why
	d.mu.Unlock()
	d.logStatus(why)
}

// AddFounder admits a founding node to the cluster and has the leader add it. After nil it is a member by a committed entry, or another data
// directory has its place; and one of the two has a vote, unless the cluster had formed before. It may be called again.
func (d *Driver) AddFounder(ctx context.Context, p datadir.InitialMember) error {
	if at, known := d.Peers.Member(p.ID); known {
		if !d.Identity.Record().Formed() && !d.Hooks.Votes(at.Ref) { // an operator has added it, and it is no part of a majority yet
			return errors.New("it is a member, and has no vote yet")
		}
		if at.Ref != p.Ref { // its disk was lost, and an operator has added the new one
			return nil
		}
	}
	d.mu.Lock()
	self := d.report()
	p.Address = cmp.Or(d.formation.last(p.Ref).Address, p.Address)
	d.mu.Unlock()
	if p.ID != self.ID && !d.Hooks.Member(p.Ref) {
		a, err := d.Peers.Ask(ctx, p.Address, peers.Request{Kind: peers.RequestAdmit, From: self, Member: p.Ref})
		switch {
		case err != nil:
			return err
		case a.Refusal != peers.Refusal{}:
			return &peers.RefusedError{Peer: a.From.ID, Refusal: a.Refusal}
		case a.From.Ref != p.Ref:
			return fmt.Errorf("node %s answers at %s with another data directory than the one that promised", a.From.ID, p.Address)
		}
	}
	step := planner.Step{Action: planner.Bootstrap, ID: p.ID, Instance: p.Instance, Address: p.Address}
	if verdict := d.Hooks.AskLeader(ctx, peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}); verdict != (peers.Refusal{}) {
		return errors.New(verdict.Reason)
	}
	return nil
}
