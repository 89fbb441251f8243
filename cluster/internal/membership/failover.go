package membership

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// When the leader's process exits, its host closes the connections and refuses new ones, so the
// followers need not wait for a heartbeat timeout. A follower that loses a stream to the leader
// checks whether new connections are refused. If a quorum of voters confirms that, one of them
// campaigns immediately: the one with the longest log, with ties broken by the lowest ID.
//
// No follower decides this alone. Otherwise a firewall between it and the leader would let it
// depose a leader that all other nodes can reach.

const (
	// redialPauseMin is the delay after the first probe of the leader's address. An exiting process
	// can still accept connections for a moment.
	redialPauseMin = time.Millisecond
	// probeDivisor limits probing to half a heartbeat timeout. After that, the leader is either
	// alive or about to time out.
	probeDivisor = 2
	// slotsPerTimeout divides the heartbeat timeout into campaign slots. A slot is long enough to
	// win an election, so that the next candidate need not campaign.
	slotsPerTimeout = 8
)

// StreamLost is called when a Raft stream with another node ends. It does not block.
func (m *Manager) StreamLost(with raft.ServerID) {
	if current := m.Leadership.Current(); current.ID != "" && current.ID == member.ParseRef(string(with)).ID {
		wait.Wake(m.leaderExited)
	}
}

// CampaignOnLeaderExit campaigns whenever the leader's process has exited, until ctx ends.
func (m *Manager) CampaignOnLeaderExit(ctx context.Context) {
	// Several streams end with the leader. A second campaign could depose this node if it has
	// just won.
	var contested *leader.Leader
	for {
		select {
		case <-m.leaderExited:
		case <-ctx.Done():
			return
		}
		current := m.Leadership.Current()
		if current != contested && m.hasExited(ctx, current) && m.ShouldCampaign(ctx, current) {
			m.Logger.Info("leader's process has exited; starting an election", "leader", current.ID)
			m.campaignEnd.Store(int64(m.Now() + m.HeartbeatTimeout))
			if m.Transport.Campaign() {
				contested = current
			}
		}
	}
}

// hasExited reports whether the leader's address refuses connections. It probes for at most half a
// heartbeat timeout.
func (m *Manager) hasExited(ctx context.Context, who *leader.Leader) bool {
	if who.ID == "" || who.Proposer != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, m.HeartbeatTimeout/probeDivisor)
	defer cancel()
	for pause := redialPauseMin; ctx.Err() == nil; pause *= 2 {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", who.Address)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}
		if err == nil {
			c.Close()
		}
		wait.For(ctx, nil, pause)
	}
	return false
}

// ShouldCampaign returns true once a quorum has confirmed that the leader has exited and every
// better candidate has had its slot. After false, Raft's own timeouts apply.
func (m *Manager) ShouldCampaign(ctx context.Context, gone *leader.Leader) bool {
	if !m.IsVoter(m.Self()) {
		return false
	}
	asking, cancel := context.WithTimeout(ctx, m.HeartbeatTimeout)
	defer cancel()
	slot, own := m.HeartbeatTimeout/slotsPerTimeout, api.Index(m.Raft().LastIndex())
	voters := m.Voters()
	var mu sync.Mutex // guards the variables below
	agree := 1
	before := 0
	position := 0
	var polls sync.WaitGroup
	for _, node := range voters {
		if node.Ref == m.Self() || node.ID == gone.ID {
			continue
		}
		polls.Go(func() {
			r, err := m.Peers.Query(asking, node.ID, peers.RequestLeaderDown, fsm.Check{Index: own})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			agree++
			if node.ID < m.ID {
				position++
			}
			if r.Check.Index > own || r.Check.Index == own && node.ID < m.ID {
				before++
			}
			if 2*agree > len(voters) {
				time.AfterFunc(slot, cancel) // wait one slot for the remaining voters
			}
		})
	}
	polls.Wait()
	if 2*agree <= len(voters) {
		return false
	}
	// While entries are still being written, two nodes can each consider the other's log longer.
	// Their positions still differ.
	return m.staysLeaderless(ctx, gone, time.Duration(before*len(voters)+position)*slot)
}

// staysLeaderless reports whether no new leader emerges within d. A node that campaigns in the
// meantime might lose.
func (m *Manager) staysLeaderless(ctx context.Context, gone *leader.Leader, d time.Duration) bool {
	for end := m.Now() + d; ctx.Err() == nil; {
		current := m.Leadership.Current()
		if current != gone && current.ID != "" {
			return false
		}
		left := end - m.Now()
		if left <= 0 {
			return true
		}
		wait.For(ctx, current.Changed, left)
	}
	return false
}

// ConfirmLeaderExit responds to ShouldCampaign: with this node's last log index if it has also
// found that its leader has exited, and with a refusal otherwise.
//
// A node that has just campaigned because of that exit has forgotten its leader, but confirms too.
// Suppose that b campaigns, and c polls before b's vote requests arrive. If b refused, c would find
// itself first, and split the vote. A candidate that has merely timed out knows of no exit.
func (m *Manager) ConfirmLeaderExit() peers.Reply {
	current := m.Leadership.Current()
	campaigning := current.ID == "" && m.Now() < time.Duration(m.campaignEnd.Load())
	if !campaigning && !m.hasExited(m.ctx, current) {
		return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable, Reason: "has not seen its leader exit"}}
	}
	return peers.Reply{Check: fsm.Check{Index: api.Index(m.Raft().LastIndex())}}
}
