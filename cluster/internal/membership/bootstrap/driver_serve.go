package bootstrap

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// A Responder handles the requests that the driver does not: membership changes, state queries, and
// whether the leader is down. It can be called from any goroutine.
type Responder func(ctx context.Context, who member.Ref, q peers.Request) peers.Reply

// Serve handles the single request on a control stream, and closes the stream.
func (d *Driver) Serve(ctx context.Context, c *transport.Conn, respond Responder) {
	ctx, cancel := context.WithTimeout(ctx, d.Peers.Limit(peers.AddMemberTimeout+peers.ControlTimeout))
	defer cancel()
	err := d.Peers.Respond(ctx, c, func(q peers.Request) peers.Reply { return d.handle(ctx, c.Peer, q, respond) })
	if err != nil && ctx.Err() == nil {
		d.Logger.Debug("control stream ended", "peer", c.Peer.ID, "error", err)
	}
}

func (d *Driver) handle(ctx context.Context, peer transport.Identity, q peers.Request, respond Responder) peers.Reply {
	var r peers.Reply
	forNode, refusal := d.check(ctx, peer, q)
	switch {
	case refusal != (peers.Refusal{}):
		r.Refusal = refusal
	case forNode:
		r = respond(ctx, member.RefOf(peer), q)
	}
	d.lock()
	defer d.mu.Unlock()
	if !forNode && refusal == (peers.Refusal{}) {
		r.Refusal = d.respond(q)
	}
	if refusal.Code == peers.RefusedIDInUse {
		d.formation.observe(d.now(), q.From) // it waits to replace the member with its ID
	}
	r.From = d.report()
	return r
}

// check refuses a request that the peer is not allowed to make. forNode reports whether the request
// is for the Responder.
func (d *Driver) check(
	ctx context.Context, peer transport.Identity, q peers.Request,
) (forNode bool, refusal peers.Refusal) {
	if older := d.Peers.CheckLevel(q.From.Level); older != (peers.Refusal{}) {
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused: this node %s", older.Reason))
		return false, older
	}
	own := d.Identity.ClusterID()
	sameCluster := own.Known() && member.ClusterID(peer.Cluster) == own
	switch q.Kind {
	case peers.RequestChange, peers.RequestCheckMembership, peers.RequestRemoved:
		switch {
		case !sameCluster:
			return true, peers.Refusal{
				Code: peers.RefusedInvalidStep, Reason: "accepts membership changes only from nodes of its cluster",
			}
		case q.Kind == peers.RequestRemoved:
			return true, peers.Refusal{}
		case q.Kind == peers.RequestCheckMembership:
			return true, d.checkAddress(ctx, peer, q)
		case q.Step == nil:
			return true, peers.Refusal{Code: peers.RefusedInvalidStep, Reason: "received a membership change without a step"}
		}
		return true, d.checkRequester(ctx, peer, q)
	case peers.RequestCompare, peers.RequestDigest, peers.RequestLeaderDown, peers.RequestHealth:
		if !sameCluster || !d.Hooks.Member(member.RefOf(peer)) {
			return true, peers.Refusal{Code: peers.RefusedUnavailable, Reason: "compares its state only with members"}
		}
		return true, peers.Refusal{}
	case peers.RequestUpgrade: // a spare's handshake names no cluster
		return true, peers.Refusal{}
	case peers.RequestAdmit, peers.RequestIdentify, peers.RequestProbe, peers.RequestPromise:
		// Handled below.
	}
	if refusal := d.checkIdentity(peer); refusal != (peers.Refusal{}) {
		return false, refusal
	}
	return false, d.checkAddress(ctx, peer, q)
}

// checkRequester refuses a membership change from any node that is not a member at the address
// known to this node, the leader. A removed server, or a copy of a member's disk, has the member's
// certificate and could otherwise make itself the member.
func (d *Driver) checkRequester(ctx context.Context, peer transport.Identity, q peers.Request) peers.Refusal {
	refusal := d.Peers.Check(ctx, q.From)
	if refusal == (peers.Refusal{}) && !d.Hooks.Member(member.RefOf(peer)) {
		refusal.Reason = fmt.Sprintf("has no member %s with this data directory", peer.ID)
	}
	if refusal != (peers.Refusal{}) {
		refusal.Code = peers.RefusedUnavailable
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused to change members: this node %s", refusal.Reason))
	}
	return refusal
}

// respond records the sender's report and decides the request. The caller holds mu.
func (d *Driver) respond(q peers.Request) peers.Refusal {
	defer d.wake()
	d.formation.observe(d.now(), q.From)
	var next datadir.Record
	var reason string
	switch q.Kind {
	case peers.RequestProbe, peers.RequestIdentify:
		return peers.Refusal{}
	case peers.RequestPromise:
		next, reason = d.formation.promise(d.now(), q.From)
	case peers.RequestAdmit:
		next, reason = d.formation.admit(q.From, q.Member)
	default:
		reason = fmt.Sprintf("does not support the request %q", q.Kind)
	}
	if reason != "" {
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: reason}
	}
	if err := d.save(next); err != nil {
		d.Peers.Fail(err)
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: "cannot save its promise"}
	}
	return peers.Refusal{}
}

// checkIdentity refuses a non-member that has a member's ID, because its disk was wiped, swapped,
// or restored from before it became a member.
func (d *Driver) checkIdentity(peer transport.Identity) peers.Refusal {
	own, who := d.Identity.ClusterID(), member.RefOf(peer)
	at, known := d.Peers.Members.Member(peer.ID)
	other := fmt.Sprintf("knows the member %s at %s with another data directory", at.ID, at.Address)
	switch inside := member.ClusterID(peer.Cluster) == own; {
	case !own.Known() || !known || inside && at.Ref == who:
		return peers.Refusal{}
	case inside: // it was replaced, or this node does not know yet that it is the replacement
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: other}
	case at.Ref != who:
		return peers.Refusal{Code: peers.RefusedIDInUse, Reason: other}
	}
	return peers.Refusal{Code: peers.RefusedIncompatible,
		Reason: fmt.Sprintf("knows the member %s with this very data directory, which claims to have no cluster: "+
			"it was restored from an older copy; "+failure.AdviceReplace, at.ID)}
}

// checkAddress checks a member of this cluster that is not at its known address.
func (d *Driver) checkAddress(ctx context.Context, peer transport.Identity, q peers.Request) peers.Refusal {
	own := d.Identity.ClusterID()
	at, known := d.Peers.Locate(peer.ID)
	if q.Kind == peers.RequestIdentify || !own.Known() || member.ClusterID(peer.Cluster) != own || !known ||
		at.Ref != member.RefOf(peer) || at.Address == q.From.Address && !q.From.MovedAwayFrom(at) {
		return peers.Refusal{}
	}
	refusal := d.Peers.Check(ctx, q.From)
	if refusal != (peers.Refusal{}) {
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused: this node %s", refusal.Reason))
	}
	return refusal
}
