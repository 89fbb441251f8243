package membership

import (
	"context"
	"errors"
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
// The same happens when the leader has been silent for a heartbeat timeout. Raft would take up to
// three to notice. A leader that a quorum has not heard for that long steps down anyway, so the
// voters need not agree on who it was.
//
// No follower decides this alone. Otherwise a firewall between it and the leader would let it
// depose a leader that all other nodes can reach. The whole quorum must also see the same symptom,
// because a follower whose connections are refused might still hear the leader, and sustain it.

// A Symptom is a follower's reason to believe that the leader is down.
type Symptom string

// The symptoms.
const (
	Exited Symptom = "exited" // its address refuses connections
	Silent Symptom = "silent" // it has not been heard for a heartbeat timeout
)

const (
	// watchShare is the interval between checks for silence, as a share of the heartbeat timeout.
	// Silence requires less than half. By default it is wait.Beat, to share other loops' wakeups.
	watchShare = 5.0 / 14
	// silencePauseMin allows for the time that Silence does not count, while this node is busy.
	silencePauseMin = 2 * time.Millisecond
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

// A StreamWatch tells a Manager that a Raft stream with the leader has ended. It exists before the
// transport that reports this, which the Manager needs in turn.
type StreamWatch struct {
	leadership *leader.Leadership
	lost       chan struct{} // capacity 1
}

// NewStreamWatch returns a StreamWatch for the streams with whichever node leads.
func NewStreamWatch(leadership *leader.Leadership) *StreamWatch {
	return &StreamWatch{leadership: leadership, lost: make(chan struct{}, 1)}
}

// Lost is called when a Raft stream with another node ends. It does not block.
func (w *StreamWatch) Lost(with raft.ServerID) {
	if current := w.leadership.Current(); current.ID != "" && current.ID == member.ParseRef(string(with)).ID {
		wait.Wake(w.lost)
	}
}

// WatchLeader campaigns whenever the leader has exited or fallen silent, until ctx ends.
func (m *Manager) WatchLeader(ctx context.Context) {
	// Several streams end with the leader. A second campaign could depose this node if it has
	// just won.
	var contested *leader.Leader
	for ctx.Err() == nil {
		current, symptom := m.awaitSymptom(ctx)
		if symptom == "" || current == contested {
			continue
		}
		if supporters := m.AwaitSlot(ctx, current, symptom); supporters != nil {
			m.Logger.Info("leader is down; starting an election", "leader", current.ID, "symptom", symptom)
			m.campaignEnd.Store(int64(m.Now() + m.HeartbeatTimeout))
			if m.Transport.Campaign(supporters...) {
				contested = current
			}
		}
	}
}

// awaitSymptom waits until the leader is due for a check, and returns it with its symptom, if any.
func (m *Manager) awaitSymptom(ctx context.Context) (*leader.Leader, Symptom) {
	pause := wait.Tick(time.Duration(float64(m.HeartbeatTimeout) * watchShare).Round(time.Millisecond))
	if left := m.patience(); left > 0 {
		pause = min(pause, max(left, silencePauseMin))
	}
	select {
	case <-m.StreamWatch.lost:
		if current := m.Leadership.Current(); m.hasExited(ctx, current) {
			return current, Exited
		}
	case <-time.After(pause):
	case <-ctx.Done():
		return nil, ""
	}
	if m.followsSilentLeader() {
		return m.Leadership.Current(), Silent
	}
	return nil, ""
}

// patience returns how much longer the leader may stay silent.
func (m *Manager) patience() time.Duration { return m.HeartbeatTimeout - m.Silence() }

// followsSilentLeader reports whether the leader's time is up, and Raft has yet to notice. Once it
// has, a request to campaign starts no election.
func (m *Manager) followsSilentLeader() bool {
	return m.patience() <= 0 && m.Raft().State() == raft.Follower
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
		c, err := m.Peers.Connect(ctx, who.Address)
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

// AwaitSlot returns the quorum that has confirmed the leader's symptom, once every better candidate
// has had its slot. It returns nil if this node should not campaign: Raft's timeouts then apply.
func (m *Manager) AwaitSlot(ctx context.Context, gone *leader.Leader, symptom Symptom) []raft.ServerID {
	if !m.IsVoter(m.Self()) || m.HoldsBack() {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, m.HeartbeatTimeout)
	defer cancel()
	slot, own := m.HeartbeatTimeout/slotsPerTimeout, api.Index(m.Raft().LastIndex())
	term, contact := m.Raft().CurrentTerm(), m.Raft().LastContact()
	voters := m.Voters()
	q := peers.Request{Kind: peers.RequestLeaderDown, Check: fsm.Check{Index: own}, Silent: symptom == Silent}
	var mu sync.Mutex // guards the variables below
	agree := []raft.ServerID{m.Self().Server()}
	before := 0
	position := 0
	var polls sync.WaitGroup
	for _, node := range voters {
		if node.Ref == m.Self() || node.ID == gone.ID {
			continue
		}
		polls.Go(func() {
			r, err := m.Peers.Query(asking, node.ID, q)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			agree = append(agree, node.Server())
			if node.ID < m.ID {
				position++
			}
			if r.Check.Index > own || r.Check.Index == own && node.ID < m.ID {
				before++
			}
			if 2*len(agree) > len(voters) {
				time.AfterFunc(slot, cancel) // wait one slot for the remaining voters
			}
		})
	}
	polls.Wait()
	if 2*len(agree) <= len(voters) {
		return nil
	}
	// While entries are still being written, two nodes can each consider the other's log longer.
	// Their positions still differ.
	if !m.staysLeaderless(ctx, gone, time.Duration(before*len(voters)+position)*slot) {
		return nil
	}
	if symptom == Silent && !m.followsSilentLeader() { // a heartbeat or an election ends a silence
		return nil
	}
	// A winner that is short of CPU can need several slots to be heard, and this node would depose
	// it. Raft counts a granted vote as contact, but not a refused one.
	if m.Raft().CurrentTerm() > term && m.Raft().LastContact().After(contact) {
		return nil
	}
	return agree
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

// ConfirmLeaderDown responds to AwaitSlot: with this node's last log index if its leader has
// the same symptom, and with a refusal otherwise.
//
// A node that has just campaigned for that reason has forgotten its leader, but confirms too.
// Suppose that b campaigns, and c polls before b's vote requests arrive. If b refused, c would find
// itself first, and split the vote. A candidate that has merely timed out knows of no exit.
func (m *Manager) ConfirmLeaderDown(q peers.Request) peers.Reply {
	if q.Silent {
		return m.confirmSilence(q.Check.Index)
	}
	current := m.Leadership.Current()
	campaigning := current.ID == "" && m.hasJustCampaigned()
	if !campaigning && !m.hasExited(m.ctx, current) {
		return unconfirmed("has not seen its leader exit")
	}
	return peers.Reply{Check: fsm.Check{Index: api.Index(m.Raft().LastIndex())}}
}

// confirmSilence responds to a follower whose log ends at theirs. That node might have missed the
// last heartbeat, so this one waits if the leader's time is nearly up.
func (m *Manager) confirmSilence(theirs api.Index) peers.Reply {
	if left := m.patience(); left > 0 && left < m.HeartbeatTimeout/probeDivisor {
		wait.For(m.ctx, nil, left+silencePauseMin)
	}
	silent := m.patience() <= 0
	own, candidate := api.Index(m.Raft().LastIndex()), m.Raft().State() == raft.Candidate
	switch {
	case silent && !candidate && !m.HoldsBack(), candidate && m.hasJustCampaigned():
		return peers.Reply{Check: fsm.Check{Index: own}}
	case !silent:
		return unconfirmed("has not found its leader silent")
	case own > theirs:
		return unconfirmed("has timed out or made way, and would not vote for a shorter log")
	default:
		return peers.Reply{} // this node cannot use a slot, and ranks last
	}
}

func (m *Manager) hasJustCampaigned() bool { return m.Now() < time.Duration(m.campaignEnd.Load()) }

func unconfirmed(reason string) peers.Reply {
	return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable, Reason: reason}}
}
