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

// addRetryInterval is the delay between attempts to add a node.
const addRetryInterval = 50 * time.Millisecond

// bootstrapCluster creates the cluster, or resumes after an interruption, and returns once all
// initial members are voters.
func (d *Driver) bootstrapCluster(ctx context.Context) error {
	bootstrapped := make(chan error, 1)
	go func() { bootstrapped <- d.Hooks.Bootstrap() }()
	select {
	case err := <-bootstrapped:
		if err != nil {
			return fmt.Errorf("cluster: bootstrap: %w", err)
		}
	case <-ctx.Done(): // if the storage fails, Raft never returns
		return context.Cause(ctx)
	}
	// The first entries set the feature level, so the cluster never serves clients at a lower one.
	begin := func() error { return d.Hooks.Begin(ctx, d.Identity.Record()) }
	for err := begin(); err != nil; err = begin() {
		d.setAddStatus(fmt.Sprintf("bootstrapped cluster %s and is initializing its log: %v", d.Identity.ClusterID(), err))
		if err := d.wait(ctx, addRetryInterval); err != nil {
			return err
		}
	}
	for {
		why, err := d.addInitialMembers(ctx)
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
	d.lock()
	defer d.mu.Unlock()
	next := d.formation.self
	next.InitialMembers, next.AwaitBackup = nil, false
	return d.save(next)
}

// addInitialMembers tries to add the remaining initial members, and persists its progress. It
// returns why one is still missing, or "" if none is. It skips a node that is down, since clients
// are served as soon as there is a quorum.
//
// Seeing a node among the voters does not prove that it will stay one: the entry might exist only
// on this disk, and be missing from the next leader's log. So each node is added, repeatedly if
// necessary, until the leader confirms it.
func (d *Driver) addInitialMembers(ctx context.Context) (why string, err error) {
	for i, p := range d.Identity.Record().InitialMembers {
		if p.Added {
			continue
		}
		if err := d.AddInitialMember(ctx, p); err != nil {
			why = cmp.Or(why, fmt.Sprintf("bootstrapped cluster %s and is adding node %s: %v",
				d.Identity.ClusterID(), p.ID, withoutPorts(err)))
			continue
		}
		d.lock()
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

// setAddStatus sets and logs what the bootstrap node is doing.
func (d *Driver) setAddStatus(why string) {
	d.lock()
	d.addStatus = why
	d.mu.Unlock()
	d.logStatus(why)
}

// AddInitialMember admits an initial member to the cluster and asks the leader to add it. On
// success, either a committed entry has made it a voter, or an operator has added it or its
// replacement, which is a voter unless the cluster had already formed. It can be retried.
func (d *Driver) AddInitialMember(ctx context.Context, p datadir.InitialMember) error {
	if at, known := d.Peers.Members.Member(p.ID); known {
		// an operator added it, and it does not count toward a quorum yet
		if !d.Identity.Record().Formed() && !at.Voter {
			return errors.New("it is a member, but not a voter yet")
		}
		if !at.Voter || at.Ref != p.Ref { // an operator has chosen its role, or replaced its lost disk
			return nil
		}
	}
	d.lock()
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
			return fmt.Errorf("node %s responds at %s with a data directory other than the one that promised",
				a.From.ID, p.Address)
		}
	}
	step := planner.Step{Action: planner.Bootstrap, ID: p.ID, Instance: p.Instance, Address: p.Address}
	if refusal := d.Hooks.AskLeader(ctx,
		peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}); refusal != (peers.Refusal{}) {
		return errors.New(refusal.Reason)
	}
	return nil
}
