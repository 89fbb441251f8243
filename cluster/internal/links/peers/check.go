package peers

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

// A welcome is the answer to the report that a dialer sends first on a raft or forward stream.
type welcome struct {
	Refusal
	Level fsm.Level       `json:"level"`
	Boot  member.Instance `json:"boot"`
}

// announce is the dialer's half: it sends its report and reads the answer.
func (p *Peers) announce(ctx context.Context, c *transport.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	var got welcome
	err := within(ctx, c, func() error {
		if err := writeNote(c, p.SelfReport()); err != nil {
			return err
		}
		return readNote(c, &got)
	})
	if err != nil {
		return fmt.Errorf("announce to node %s: %w", c.Peer.ID, err)
	}
	if err := p.HandleRefusal(c.Peer.ID, got.Refusal); err != nil {
		return err
	}
	if older := p.CheckLevel(got.Level); older != (Refusal{}) {
		return fmt.Errorf("node %s runs an older build, and is not used: this node %s", c.Peer.ID, older.Reason)
	}
	c.Boot = fsm.Nonce(got.Boot)
	return nil
}

// HandleRefusal turns a refusal into an error; nil if there is none. It stops this node if the
// refusal is final.
func (p *Peers) HandleRefusal(peer string, verdict Refusal) error {
	if verdict == (Refusal{}) {
		return nil
	}
	err := &RefusedError{peer, verdict}
	p.mu.Lock()
	stop := verdict.Final() && !p.stopped
	p.stopped = p.stopped || stop
	p.mu.Unlock()
	if stop && p.Fail != nil {
		p.Fail(fmt.Errorf("cluster: refused for good: %w", err))
	}
	return err
}

// checkAnnouncement is the acceptor's half: it reads the report, checks it and sends the answer.
func (p *Peers) checkAnnouncement(ctx context.Context, c *transport.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	var verdict Refusal
	err := within(ctx, c, func() error {
		var announced Report
		if err := readNote(c, &announced); err != nil {
			return err
		}
		announced.Ref = member.RefOf(c.Peer)
		c.Boot = fsm.Nonce(announced.Boot)
		verdict = p.Check(ctx, announced)
		return writeNote(c, welcome{verdict, p.Knows, p.Boot})
	})
	if err == nil && verdict != (Refusal{}) {
		err = fmt.Errorf("refused: this node %s", verdict.Reason)
		p.LogRefusal(c.Peer.ID, err)
	}
	if err != nil {
		return fmt.Errorf("%s stream from node %s: %w", c.Kind, c.Peer.ID, err)
	}
	p.LogRefusal(c.Peer.ID, nil)
	return nil
}

// rememberedMax bounds what is remembered of peers, since peers choose their ids themselves.
const rememberedMax = 256

// LogRefusal logs why a peer was refused, if the reason is new. nil means that it was accepted.
func (p *Peers) LogRefusal(peer string, why error) {
	if p.Changed(peer, why) {
		p.Logger.Warn("refused a peer", "peer", peer, "why", why)
	}
}

// Changed tells whether the reason differs from the last one for this peer, and records it. nil
// records that there is none, and returns false.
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
	if p.lastRefusals[peer] = text; why == nil {
		delete(p.lastRefusals, peer)
	}
	return changed && why != nil
}

// Check decides about a peer of this cluster by its report, whose Ref is that of its handshake. It refuses a copy of a member's data directory: see Peers.
//
// Who may vote is not decided here, but by raft's configuration alone. A peer that is not in it is heard all the same, since this node may
// be the one that lacks entries: it was down when the peer became a member. A disk that was removed cannot do any harm: its vote is not
// asked for, and it lacks the entry by which it was removed, which a majority has, and so is not elected (Ongaro's thesis, 4.2.2 and 4.2.3).
func (p *Peers) Check(ctx context.Context, announced Report) Refusal {
	if older := p.CheckLevel(announced.Level); older != (Refusal{}) {
		return older
	}
	if at, known := p.Locate(announced.ID); known && at.Ref == announced.Ref {
		if at.Address != announced.Address {
			return p.checkMove(ctx, at, announced)
		}
		if announced.MovedAwayFrom(at) {
			// The refusal is not final: this node has missed a move, and may have missed another one
			// back.
			return Refusal{RefusedNow, fmt.Sprintf("has the member %s at %s, but the member's own log says that it has moved away since", announced.ID, announced.Address)}
		}
	}
	if refusal := p.callBack(ctx, announced); refusal != (Refusal{}) {
		return refusal
	}
	//fault:disk-copy-votes false
	if !p.know(announced) {
		p.closeOthers(announced) // its address may be a name, which led to a process that still runs, on the disk that this one has a copy of
	}
	return Refusal{}
}

// LogOtherCluster logs a node of another cluster, if that is new.
func (p *Peers) LogOtherCluster(address string, who transport.Identity) {
	why := fmt.Errorf("node %s there is of cluster %s, this node of cluster %s: if they were meant to be one, "+
		"empty the directories of the one that nobody uses, and give all the same bootstrap-expect; if not, take it out of join",
		who.ID, member.ClusterID(who.Cluster), p.Identity.ClusterID())
	if p.Changed(address, why) {
		p.Logger.Error("found another cluster at an address of join or gossip", "address", address, "why", why)
	}
}

// Feature levels. Nodes of several builds can be in one cluster as long as all of them know its level. Each tells the highest one that
// it knows in its announcements and reports.

// CheckLevel refuses a node that does not know the level of the cluster: it could not read the log. The refusal is final, so that such a
// node stops and tells its operator why.
func (p *Peers) CheckLevel(known fsm.Level) Refusal {
	if p.Level == nil || known >= p.Level() {
		return Refusal{}
	}
	return Refusal{RefusedReplaced, fmt.Sprintf("is in a cluster of feature level %d, and this build of lockd only knows level %d: "+
		"install the version that the other nodes run, and start it on the same data directory", p.Level(), known)}
}
