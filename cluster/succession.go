package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// successorTimeouts is how many heartbeat timeouts a successor may take to become the leader, after
// this node has lost the leadership.
const successorTimeouts = 3

// transferPause is the time between two searches for a successor.
const transferPause = 20 * time.Millisecond

// errNoSuccessor: there is nobody to hand the leadership to.
var errNoSuccessor = errors.New("no other voter answers and has the data")

// Transfer hands the leadership to another voter, if this node is the leader, so that the others
// need not wait for an election timeout. It chooses a voter that is alive, the one that has applied
// most first, and tries the next if that one does not take over. (raft's own choice is the follower
// that it has sent most to. If that one is dead, raft may refuse every entry for ever: raft#696.)
// It returns when another node leads, or at once if this node is the only voter. On an error this
// node may still be the leader.
func (n *Node) Transfer(ctx context.Context) error { return n.transfer(ctx, "") }

// transfer is Transfer to one voter, or to any if to is "".
func (n *Node) transfer(ctx context.Context, to string) error {
	var last error = errNoSuccessor
	for start := n.now(); ctx.Err() == nil; {
		successors := slices.DeleteFunc(n.successors(), func(m member.Member) bool { return to != "" && m.ID != to })
		for _, successor := range successors {
			if n.raft.State() != raft.Leader || n.onlyVoter() {
				return nil
			}
			if last = n.transferTo(ctx, successor); last == nil {
				return nil
			}
			n.cfg.Logger.Info("leadership not handed over", "to", successor.ID, "error", last)
		}
		if n.raft.State() != raft.Leader || n.onlyVoter() {
			return nil
		}
		// A new leader may not have heard from anybody yet.
		if len(successors) > 0 || n.now()-start > successorTimeouts*n.cfg.HeartbeatTimeout {
			return fmt.Errorf("cluster: handing over the leadership: %w", last)
		}
		wait.For(ctx, nil, transferPause)
	}
	return fmt.Errorf("cluster: handing over the leadership: %w: %w", context.Cause(ctx), last)
}

// successors returns the voters that answer and have the data. One that gets no entries now would
// not take over; and a second request to it could block raft, which then refuses every entry
// (raft#696).
func (n *Node) successors() []member.Member {
	return slices.DeleteFunc(successorsOf(n.cfg.ID, n.voters(), n.server.Applied()), func(m member.Member) bool { return !n.hasData(m.ID) })
}

// successorsOf returns the voters that the leader hears from, those that have applied most first.
func successorsOf(leader string, voters []member.Member, applied map[string]fsm.Index) []member.Member {
	successors := slices.DeleteFunc(voters, func(m member.Member) bool {
		_, alive := applied[m.ID]
		return !alive || m.ID == leader
	})
	slices.SortStableFunc(successors, func(a, b member.Member) int { return cmp.Compare(applied[b.ID], applied[a.ID]) })
	return successors
}

// transferTo hands over to one node, and waits until this node is no longer the leader.
func (n *Node) transferTo(ctx context.Context, successor member.Member) error {
	ended := n.raftTransport.Hurry(successor.Server())
	done := make(chan error, 1)
	go func() {
		err := n.raft.LeadershipTransferToServer(successor.Server(), successor.Raft()).Error()
		ended()
		done <- err
	}()
	var err error
	select {
	case err = <-done: // raft bounds this by an election timeout
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, successorTimeouts*n.cfg.HeartbeatTimeout)
	defer cancel()
	for ctx.Err() == nil {
		current := n.leadership.Current()
		if current.ID != "" && current.ID != n.cfg.ID {
			return nil
		}
		wait.For(ctx, current.Changed, time.Second)
	}
	if n.raft.State() == raft.Leader {
		return fmt.Errorf("node %s did not take over", successor.ID)
	}
	return nil
}

// When the process of a leader ends, its machine closes its connections and refuses new ones. Its
// followers need not wait then until they miss its heartbeats. A follower that loses a connection
// to the leader looks whether new ones are refused. If a majority of the voters finds the same, one
// of them campaigns at once: the one with the longest log, and of several the one whose id comes
// first.
//
// No single follower decides this. A firewall that refuses connections between it and the leader
// would let it depose a leader that all others hear.

const (
	// redialPauseMin is the pause after the first look whether an address refuses connections. A
	// process that ends may still take some for a moment.
	redialPauseMin = time.Millisecond
	// looksPerTimeout: a node looks for a half of the heartbeat timeout at most; afterwards the
	// leader lives, or is missed soon.
	looksPerTimeout = 2
	// turnsPerTimeout: a turn, an eighth of the heartbeat timeout, is long enough to win an
	// election, so that the next node need not campaign.
	turnsPerTimeout = 8
)

// lostStream is told that a raft stream with another node has ended. It does not block.
func (n *Node) lostStream(with raft.ServerID) {
	if current := n.leadership.Current(); current.ID != "" && current.ID == member.ParseRef(string(with)).ID {
		select {
		case n.leaderMayBeGone <- struct{}{}:
		default:
		}
	}
}

// succeedLeaders campaigns whenever the leader's process has ended, until ctx ends.
func (n *Node) succeedLeaders(ctx context.Context) {
	for {
		select {
		case <-n.leaderMayBeGone:
		case <-ctx.Done():
			return
		}
		if current := n.leadership.Current(); n.isGone(ctx, current) && n.isNext(ctx, current) {
			n.cfg.Logger.Info("the leader's process has ended: this node campaigns", "leader", current.ID)
			n.raftTransport.Campaign()
		}
	}
}

// isGone tells whether a leader's address refuses connections. It looks for at most half a heartbeat timeout.
func (n *Node) isGone(ctx context.Context, who *leader.Leader) bool {
	if who.ID == "" || who.Proposer != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout/looksPerTimeout)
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

// isNext returns true when this node should campaign: a majority agrees that the leader is gone,
// and any node that should go before this node has had the time for it. Else it is false, and raft's own
// timeouts decide.
func (n *Node) isNext(ctx context.Context, gone *leader.Leader) bool {
	if !n.votes(n.self()) {
		return false
	}
	asking, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
	defer cancel()
	turn, own := n.cfg.HeartbeatTimeout/turnsPerTimeout, fsm.Index(n.raft.LastIndex())
	voters := n.voters()
	var mu sync.Mutex // guards the variables below
	agree, before, position := 1, 0, 0
	var answers sync.WaitGroup
	for _, m := range voters {
		if m.Ref == n.self() || m.ID == gone.ID {
			continue
		}
		answers.Go(func() {
			said, err := n.askState(asking, m.ID, peers.RequestLeaderGone, fsm.Check{Index: own})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			agree++
			if m.ID < n.cfg.ID {
				position++
			}
			if said.Index > own || said.Index == own && m.ID < n.cfg.ID {
				before++
			}
			if 2*agree > len(voters) {
				time.AfterFunc(turn, cancel) // the others answer now, or not at all
			}
		})
	}
	answers.Wait()
	if 2*agree <= len(voters) {
		return false
	}
	// While entries are still being written, two nodes may each take the other's log for the longer
	// one. Their positions differ all the same.
	return n.staysGone(ctx, gone, time.Duration(before*len(voters)+position)*turn)
}

// staysGone returns true if no other leader is known after a time. Whoever campaigns meanwhile may lose.
func (n *Node) staysGone(ctx context.Context, gone *leader.Leader, d time.Duration) bool {
	for end := n.now() + d; ctx.Err() == nil; {
		current := n.leadership.Current()
		if current != gone && current.ID != "" {
			return false
		}
		left := end - n.now()
		if left <= 0 {
			return true
		}
		wait.For(ctx, current.Changed, left)
	}
	return false
}

// leaderGone is the other side of isNext: it returns this node's last entry if its leader is gone, too, else nil.
func (n *Node) leaderGone() *peers.Statement {
	if !n.isGone(n.ctx, n.leadership.Current()) {
		return nil
	}
	return &peers.Statement{Check: fsm.Check{Index: fsm.Index(n.raft.LastIndex())}}
}
