package cluster

import (
	"context"
	"net"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/transport"
)

// accept serves connections from other nodes.
func (n *Node) accept() {
	for {
		conn, err := n.listener.Accept()
		if err != nil {
			return // closed
		}
		n.background.Go(func() { n.receive(conn) })
	}
}

func (n *Node) receive(raw net.Conn) {
	defer n.port.Panics().Contain("node", func() { _ = raw.Close() })
	conn, err := n.peers.Accept(n.ctx, raw)
	if err != nil {
		return // package peers has logged it
	}
	if n.hooks.refuseStream != nil && n.hooks.refuseStream(conn.Kind, conn.Peer.ID) {
		conn.Close()
		return
	}
	switch conn.Kind {
	case transport.KindRaft:
		n.raftTransport.Offer(conn)
	case transport.KindControl:
		n.driver.Serve(n.ctx, conn, n.respond)
	case transport.KindFleet, transport.KindGossip:
		n.discovery.serve(conn)
	case transport.KindProbe:
		n.prober.Serve(n.ctx, conn)
	case transport.KindForward:
		if err := n.server.Serve(n.ctx, conn, n.readIndex); err != nil && n.ctx.Err() == nil {
			n.cfg.Logger.Debug("forward stream ended", "peer", conn.Peer.ID, "error", err)
		}
	default:
		conn.Close()
	}
}

// respond handles a control request from another node. The caller fills in Reply.From.
func (n *Node) respond(ctx context.Context, who member.Ref, q peers.Request) (r peers.Reply) {
	switch q.Kind {
	case peers.RequestChange:
		r.Refusal = n.members.ExecuteStep(ctx, q)
	case peers.RequestCheckMembership:
		r.Refusal = n.members.ConfirmMember(ctx, who)
	case peers.RequestRemoved:
		n.members.CheckRemoved(ctx)
	case peers.RequestLeaderDown:
		r = n.members.ConfirmLeaderDown(q)
	case peers.RequestHealth:
		r.Health = n.testedHealth(q.Fresh)
	case peers.RequestUpgrade:
		r = n.spares.serveUpgrade(ctx, q)
	case peers.RequestDigest:
		digest, known := n.machine.DigestAt(q.Check.Index)
		if !known {
			return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable, Reason: "has no digest for that entry"}}
		}
		r.Check = fsm.Check{Index: q.Check.Index, Hash: digest}
	case peers.RequestCompare:
		own := n.machine.Compare(who.ID, slices.Contains(n.voterIDs(), who.ID), q.Check)
		r.Check, r.Witness = own.Check, own.Witness
	case peers.RequestAdmit, peers.RequestIdentify, peers.RequestProbe, peers.RequestPromise:
		// The bootstrap driver handles these.
	}
	return r
}

// watchCertificate logs a warning when the certificate nears expiry, each time the urgency
// increases, and when it has expired. It runs until ctx ends.
func (n *Node) watchCertificate(ctx context.Context) {
	run := expiry.Watch(ctx, n.port.Credentials().Expiring, func(problem string) {
		if problem != "" {
			n.cfg.Logger.Warn(problem)
		}
	})
	run()
}
