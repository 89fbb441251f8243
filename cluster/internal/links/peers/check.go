package peers

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// An announcement opens a Raft or forward stream.
type announcement struct {
	stamp
	NodeReport
}

// A welcome is the response to an announcement.
type welcome struct {
	stamp
	Refusal
	Level api.Level       `json:"level"`
	Boot  member.Instance `json:"boot_id"`
}

// announce sends the dialer's report and reads the response.
func (p *Peers) announce(ctx context.Context, c *transport.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, p.Limit(announceTimeout))
	defer cancel()
	var got welcome
	err := within(ctx, c, func() error {
		if err := writePreamble(c, announcement{p.stamp(), p.SelfReport()}); err != nil {
			return err
		}
		return readPreamble(c, &got)
	})
	if err != nil {
		return fmt.Errorf("announce to node %s: %w", c.Peer.ID, err)
	}
	if err := p.HandleRefusal(c.Peer.ID, got.Refusal); err != nil {
		return err
	}
	if older := p.CheckLevel(got.Level); older != (Refusal{}) {
		return fmt.Errorf("rejected node %s, which runs an older build: this node %s", c.Peer.ID, older.Reason)
	}
	c.Boot = api.Nonce(got.Boot)
	p.NoteClock(c.Peer.ID, got.Clock)
	return nil
}

// HandleRefusal converts a refusal to an error, or returns nil for the zero Refusal. It stops this
// node if the refusal is final.
func (p *Peers) HandleRefusal(peer string, refusal Refusal) error {
	if refusal == (Refusal{}) {
		return nil
	}
	err := &RefusedError{peer, refusal}
	p.mu.Lock()
	stop := refusal.Final() && !p.stopped
	p.stopped = p.stopped || stop
	p.mu.Unlock()
	if stop && p.Fail != nil {
		p.Fail(fmt.Errorf("cluster: permanently refused: %w", err))
	}
	return err
}

// checkAnnouncement reads and checks the dialer's report, and sends the response.
func (p *Peers) checkAnnouncement(ctx context.Context, c *transport.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, p.Limit(announceTimeout))
	defer cancel()
	var refusal Refusal
	err := within(ctx, c, func() error {
		var announced announcement
		if err := readPreamble(c, &announced); err != nil {
			return err
		}
		announced.Ref = member.RefOf(c.Peer)
		c.Boot = api.Nonce(announced.Boot)
		p.NoteClock(c.Peer.ID, announced.Clock)
		refusal = p.Check(ctx, announced.NodeReport)
		return writePreamble(c, welcome{p.stamp(), refusal, p.MaxLevel, p.Boot})
	})
	if err == nil && refusal != (Refusal{}) {
		err = fmt.Errorf("refused: this node %s", refusal.Reason)
		// A stopping peer cannot be dialed back, which needs no warning. Any other tries again.
		if refusal.Code != RefusedUnavailable || !p.Changed(c.Peer.ID+retrySuffix, errRetry) {
			p.LogRefusal(c.Peer.ID, err)
		}
	}
	if err != nil {
		return fmt.Errorf("%s stream from node %s: %w", c.Kind, c.Peer.ID, err)
	}
	p.LogRefusal(c.Peer.ID, nil)
	p.Changed(c.Peer.ID+retrySuffix, nil)
	return nil
}

// Under a peer's ID with retrySuffix, Changed records errRetry for a first temporary refusal.
const retrySuffix = " (retry)"

var errRetry = errors.New("it can try again")

// rememberedMax limits the per-peer state, since peers choose their own IDs.
const rememberedMax = 256

// LogRefusal logs why a peer was refused, unless the reason is unchanged. A nil reason means that
// the peer was accepted.
func (p *Peers) LogRefusal(peer string, why error) {
	if p.Changed(peer, why) {
		p.Logger.Warn("refused a peer", "peer", peer, "why", why)
	}
}

// Changed records the reason for refusing a peer, and reports whether it differs from the previous
// one. A nil reason clears the record and returns false.
func (p *Peers) Changed(peer string, why error) bool {
	text := ""
	if why != nil {
		text = why.Error()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := p.lastRefusals[peer] != text
	if len(p.lastRefusals) >= rememberedMax {
		clear(p.lastRefusals)
	}
	p.lastRefusals[peer] = text
	if why == nil {
		delete(p.lastRefusals, peer)
	}
	return changed && why != nil
}

// Check decides whether to accept a peer in this cluster, given its report, whose Ref comes from
// the handshake. It refuses a copy of a member's data directory; see Peers.
//
// Only Raft's configuration determines who can vote. A peer outside the configuration is still
// accepted, because this node might be the one that is behind: it was down when the peer joined. A
// removed server is harmless: no candidate requests its vote, and it cannot be elected because it
// lacks the entry that removed it, which a quorum has (Ongaro's thesis, 4.2.2 and 4.2.3).
func (p *Peers) Check(ctx context.Context, announced NodeReport) Refusal {
	if older := p.CheckLevel(announced.Level); older != (Refusal{}) {
		return older
	}
	if at, known := p.Locate(announced.ID); known && at.Ref == announced.Ref {
		if at.Address != announced.Address {
			return p.checkMove(ctx, at, announced)
		}
		if announced.MovedAwayFrom(at) {
			// The refusal is not final: this node has missed one move, and might also have missed a
			// move back.
			return Refusal{RefusedUnavailable,
				fmt.Sprintf("has the member %s at %s, but the member's own log shows that it has since moved away",
					announced.ID, announced.Address)}
		}
	}
	if refusal := p.dialBack(ctx, announced); refusal != (Refusal{}) {
		return refusal
	}
	//fault:disk-copy-votes false
	if !p.rememberPeer(announced) {
		p.closeOthers(announced) // its DNS name might have led to a live process on the original disk
	}
	return Refusal{}
}

// Feature levels: a cluster can mix this build with the previous release, as long as both support
// its level. Each node advertises the highest level that it supports in its reports.

// CheckLevel refuses a node whose build supports no level above known, if that is too old.
//
// One that does not support the cluster's level could not read the log. That refusal is final, so
// the node stops and reports why. One from before the previous release is refused only for now:
// otherwise the first upgraded node would stop all the others.
func (p *Peers) CheckLevel(known api.Level) Refusal {
	switch {
	case p.Level != nil && known < p.Level():
		return Refusal{RefusedIncompatible,
			fmt.Sprintf("is in a cluster of feature level %d, and this build of lockd only supports level %d: "+
				"install the version that the other nodes run, and start it on the same data directory", p.Level(), known)}
	//fault:skipped-release-admitted false
	case known < api.LevelReleased:
		return Refusal{RefusedUnavailable, "runs a lockd that is more than one release newer: " + member.AdviceUpgrade}
	}
	return Refusal{}
}
