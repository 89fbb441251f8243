package peers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// A rival is a second cluster with this cluster's key, where one of the two expects its own nodes.
// Both can grant the same lock. A fleet settles that by itself (package autopilot), but fixed
// members can only report it.
//
// The evidence is a gossip stream that is refused after both nodes have proved the key. Other
// streams do not count, because a client can choose their address, as in "lockd members add". The
// dialer keeps redialing, which renews the evidence on both sides. Nothing is saved: after a
// restart, gossip dials the addresses in Join and those of the members again.

const (
	// rivalInterval is how often a rival's nodes are redialed.
	rivalInterval = 10 * time.Second
	// rivalReportedFor is how long a silent rival is reported. It outlasts a restart.
	rivalReportedFor = time.Minute
	// rivalDialedFor is how long a silent rival is redialed, since it might only be partitioned.
	rivalDialedFor = time.Hour
	// rivalsMax limits the remembered addresses. It exceeds the size of any cluster.
	rivalsMax = 16
)

// A rivalContact is the latest handshake with a rival's node.
type rivalContact struct {
	member.Rival
	dialed bool // otherwise that node has dialed, and Address has no port
	at     time.Time
}

// Rival returns a rival that this node has recently been in contact with, or nil. It prefers a node
// whose full address is known.
func (p *Peers) Rival() (found *member.Rival) {
	for _, c := range p.rivalsWithin(rivalReportedFor) {
		found = &c.Rival
		if c.dialed {
			break
		}
	}
	return found
}

// WatchRivals redials the rivals that this node has found, until ctx ends.
func (p *Peers) WatchRivals(ctx context.Context) {
	for wait.For(ctx, nil, wait.Tick(rivalInterval)) {
		p.redialRivals(ctx)
	}
}

func (p *Peers) redialRivals(ctx context.Context) {
	var dials sync.WaitGroup
	for _, c := range p.rivalsWithin(rivalDialedFor) {
		if !c.dialed {
			continue
		}
		dials.Go(func() {
			if conn, err := p.Dial(ctx, transport.KindGossip, c.Address); err == nil {
				conn.Close()
			}
		})
	}
	dials.Wait()
}

// rivalsWithin returns the contacts up to an age, sorted by address.
func (p *Peers) rivalsWithin(age time.Duration) []rivalContact {
	p.mu.Lock()
	defer p.mu.Unlock()
	byAddress := func(a, b rivalContact) int { return strings.Compare(a.Address, b.Address) }
	all := slices.SortedFunc(maps.Values(p.rivals), byAddress)
	return slices.DeleteFunc(all, func(c rivalContact) bool { return time.Since(c.at) > age })
}

// noteGossipDial records whether the result of a dial shows a rival at an address.
func (p *Peers) noteGossipDial(address string, err error) {
	if refused, is := errors.AsType[*transport.RefusedError](err); is {
		p.noteRival(refused.Peer, address, true)
	} else if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.rivals, address)
	}
}

// noteRival records an authenticated peer if it belongs to another cluster.
func (p *Peers) noteRival(peer transport.Identity, address string, dialed bool) {
	theirs, own := member.ClusterID(peer.Cluster), p.Identity.ClusterID()
	if !theirs.Known() || !own.Known() || theirs == own {
		return
	}
	rival := member.Rival{Cluster: theirs, ID: peer.ID, Address: address}
	p.mu.Lock()
	isNew := time.Since(p.rivals[address].at) > rivalReportedFor
	p.rivals[address] = rivalContact{rival, dialed, time.Now()}
	if len(p.rivals) > rivalsMax {
		byTime := func(a, b rivalContact) int { return a.at.Compare(b.at) }
		delete(p.rivals, slices.MinFunc(slices.Collect(maps.Values(p.rivals)), byTime).Address)
	}
	p.mu.Unlock()
	if isNew && dialed { // Accept logs its own refusals
		p.Logger.Error("found another cluster, which can grant the same locks: run lockd doctor",
			"cluster", own.String(), "other_cluster", theirs.String(), "peer", peer.ID, "address", address)
	}
}
