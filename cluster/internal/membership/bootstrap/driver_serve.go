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

// Serve answers the one request on a control stream, and closes the stream.
func (d *Driver) Serve(ctx context.Context, c *transport.Conn) {
	ctx, cancel := context.WithTimeout(ctx, peers.AddMemberTimeout+peers.ControlTimeout)
	defer cancel()
	err := peers.Respond(ctx, c, func(q peers.Request) peers.Reply { return d.handle(ctx, c.Peer, q) })
	if err != nil && ctx.Err() == nil {
		d.Logger.Debug("control stream ended", "peer", c.Peer.ID, "error", err)
	}
}

func (d *Driver) handle(ctx context.Context, peer transport.Identity, q peers.Request) peers.Reply {
	var r peers.Reply
	ofMembers, refusal := d.check(ctx, peer, q)
	switch {
	case refusal != (peers.Refusal{}):
		r.Refusal = refusal
	case ofMembers:
		r = d.Hooks.Answer(ctx, member.RefOf(peer), q)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !ofMembers && refusal == (peers.Refusal{}) {
		r.Refusal = d.answer(q)
	}
	r.From = d.report()
	return r
}

// check refuses a request to which the peer has no right. ofMembers: only nodes of this cluster have it.
func (d *Driver) check(ctx context.Context, peer transport.Identity, q peers.Request) (ofMembers bool, verdict peers.Refusal) {
	if older := d.Peers.CheckLevel(q.From.Level); older != (peers.Refusal{}) {
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused: this node %s", older.Reason))
		return false, older
	}
	own := d.Identity.ClusterID()
	ofCluster := own.Known() && member.ClusterID(peer.Cluster) == own
	switch q.Kind {
	case peers.RequestChange, peers.RequestCheckMembership, peers.RequestRemoved:
		switch {
		case !ofCluster:
			return true, peers.Refusal{Code: peers.RefusedInvalidStep, Reason: "only changes its members for nodes of its cluster"}
		case q.Kind == peers.RequestRemoved:
			return true, peers.Refusal{}
		case q.Kind == peers.RequestCheckMembership:
			return true, d.checkAddress(ctx, peer, q)
		case q.Step == nil:
			return true, peers.Refusal{Code: peers.RefusedInvalidStep, Reason: "was not told what to do"}
		}
		return true, d.checkAsker(ctx, peer, q)
	case peers.RequestCompare, peers.RequestDigest, peers.RequestLeaderDown, peers.RequestHealth:
		if !ofCluster || !d.Hooks.Member(member.RefOf(peer)) {
			return true, peers.Refusal{Code: peers.RefusedUnavailable, Reason: "compares its state only with that of members"}
		}
		return true, peers.Refusal{}
	}
	if verdict := d.checkIdentity(peer); verdict != (peers.Refusal{}) {
		return false, verdict
	}
	return false, d.checkAddress(ctx, peer, q)
}

// checkAsker refuses to change members for whoever is not a member where this node, the leader, has it: a disk that was removed, or a copy of a
// member's, has the member's certificate, but could make itself the member.
func (d *Driver) checkAsker(ctx context.Context, peer transport.Identity, q peers.Request) peers.Refusal {
	verdict := d.Peers.Check(ctx, q.From)
	if verdict == (peers.Refusal{}) && !d.Hooks.Member(member.RefOf(peer)) {
		verdict.Reason = fmt.Sprintf("has no member %s with this data directory", peer.ID)
	}
	if verdict != (peers.Refusal{}) {
		verdict.Code = peers.RefusedUnavailable
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused to change members: this node %s", verdict.Reason))
	}
	return verdict
}

// answer records the sender's report and decides about the request. The caller holds mu.
func (d *Driver) answer(q peers.Request) peers.Refusal {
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
		reason = fmt.Sprintf("does not know the request %q", q.Kind)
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

// checkIdentity refuses a node that is not a member but has the id of one, because its disk was wiped, exchanged, or restored from the time
// before it became a member.
func (d *Driver) checkIdentity(peer transport.Identity) peers.Refusal {
	own, who := d.Identity.ClusterID(), member.RefOf(peer)
	at, known := d.Peers.Member(peer.ID)
	other := fmt.Sprintf("knows the member %s at %s with another data directory", at.ID, at.Address)
	switch inside := member.ClusterID(peer.Cluster) == own; {
	case !own.Known() || !known || inside && at.Ref == who:
		return peers.Refusal{}
	case inside: // it was replaced, or this node has not heard yet that it has taken the other's place
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: other}
	case at.Ref != who:
		return peers.Refusal{Code: peers.RefusedIDInUse, Reason: other}
	}
	return peers.Refusal{Code: peers.RefusedIncompatible, Reason: fmt.Sprintf("knows the member %s with this very data directory, which says that it is of no cluster: "+
		"it was restored from before; "+failure.AdviceReplace, at.ID)}
}

// checkAddress checks a member of this cluster that is not at its known address.
func (d *Driver) checkAddress(ctx context.Context, peer transport.Identity, q peers.Request) peers.Refusal {
	own := d.Identity.ClusterID()
	at, known := d.Peers.Locate(peer.ID)
	if q.Kind == peers.RequestIdentify || !own.Known() || member.ClusterID(peer.Cluster) != own || !known || at.Ref != member.RefOf(peer) || at.Address == q.From.Address && !q.From.MovedAwayFrom(at) {
		return peers.Refusal{}
	}
	verdict := d.Peers.Check(ctx, q.From)
	if verdict != (peers.Refusal{}) {
		d.Peers.LogRefusal(peer.ID, fmt.Errorf("refused: this node %s", verdict.Reason))
	}
	return verdict
}
