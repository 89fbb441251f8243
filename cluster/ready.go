package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// formingInterval is how often a founding node checks whether a majority are voters.
	formingInterval = 50 * time.Millisecond
	// formingRead is how often it reads meanwhile.
	formingRead = time.Second
	// readyMin and readyMax are the shortest and the longest time between two looks of WaitReady.
	readyMin, readyMax = 5 * time.Millisecond, 100 * time.Millisecond
)

// errStopping: this node takes no more commands; the others do.
var errStopping = fmt.Errorf("cluster: the node is shutting down: %w", backend.ErrClosed)

// errAwaitsBackup: the cluster was founded to take the place of a lost one.
var errAwaitsBackup = errors.New("the cluster grants nothing before it has the backup of the lost one: lockd snapshot restore FILE --epoch N (if there is none: lockd snapshot restore --no-backup --epoch N)")

// errQuiet: a backup was restored a moment ago.
var errQuiet = errors.New("a backup was restored: nothing is granted for a while, since clients of the old cluster may still believe that they hold their locks")

// catchUp is the leader.Dependent that makes the node ready. It performs one linearizable read,
// after which this node has applied everything that earlier leaders acknowledged. A bootstrap node
// also waits until a quorum of the initial members are voters.
func (n *Node) catchUp(ctx context.Context, current *leader.Leader) {
	for current.ID != "" && ctx.Err() == nil {
		if _, err := n.readState(ctx, false); err != nil {
			wait.For(ctx, nil, time.Second)
		} else if n.awaitFormed(ctx) {
			n.caughtUp.Store(current)
			return
		}
	}
}

// forming reports whether this node must not serve clients yet. A bootstrap node starts as the only
// voter, so until it has added a quorum of the initial members, anything it acknowledged would be on
// one disk only. It adds no member before the log has the cluster's first entries (see begin). The
// grace period after a restore counts as forming too.
func (n *Node) forming() bool {
	if !n.formed.Load() && n.identity.Record().Formed() {
		n.formed.Store(true) // permanent; later calls avoid the identity's lock
	}
	return !n.formed.Load() || n.machine.Quiet()
}

// awaitFormed waits until this node is not forming, for formingRead at most. Then it has to read again: the time by which a quiet time ends
// is that of the last entry.
func (n *Node) awaitFormed(ctx context.Context) bool {
	for end := n.now() + formingRead; n.forming(); wait.For(ctx, nil, formingInterval) {
		if ctx.Err() != nil || n.now() > end {
			return false
		}
	}
	return true
}

// Ready returns nil if this node serves: there is a leader, and this node has applied everything
// that was acknowledged before it learned of that leader. If it founds a cluster, a majority must
// be voters. Otherwise the error says what is missing.
func (n *Node) Ready() error {
	current, doubt, backup := n.leadership.Current(), n.machine.Doubt(), n.lacksBackup()
	switch {
	case n.Err() != nil:
		return n.Err()
	case n.ctx.Err() != nil:
		return backend.ErrClosed
	case n.stopping.Load():
		return errStopping
	case doubt != nil:
		return errInDoubt(doubt)
	case backup != nil:
		return fmt.Errorf("cluster: %w", backup)
	case current == n.caughtUp.Load():
		return nil
	case current.ID != "":
		return fmt.Errorf("cluster: node %s is catching up with its leader %s", n.cfg.ID, current.ID)
	}
	if why := n.outside(); why != "" {
		return fmt.Errorf("cluster: %w: %s", leader.ErrNoLeader, why)
	}
	return fmt.Errorf("cluster: %w", leader.ErrNoLeader)
}

// lacksBackup returns why a cluster that takes the place of a lost one grants nothing yet, or nil.
func (n *Node) lacksBackup() error {
	switch {
	case n.machine.Facts().AwaitsBackup:
		return errAwaitsBackup
	case n.machine.Quiet():
		return errQuiet
	}
	return nil
}

// outside says why this node is not a member yet, or has no leader; "" if it knows no reason.
func (n *Node) outside() string {
	if waits := n.driver.Status(); waits != "" {
		return waits
	}
	return n.members.NoLeaderReason()
}

// WaitReady returns when Ready is nil, when the node has stopped (with Err, or backend.ErrClosed),
// or when ctx ends; then the error says what is missing.
func (n *Node) WaitReady(ctx context.Context) error {
	for pause := readyMin; ; pause = min(2*pause, readyMax) {
		err := n.Ready()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-n.done:
			if err := n.Err(); err != nil {
				return err
			}
			return backend.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}

// Leader returns the id and the advertised address of the current leader, as far as this node
// knows; "" and "" if there is none.
func (n *Node) Leader() (id, address string) {
	current := n.leadership.Current()
	return current.ID, current.Address
}

// LeaderChanges returns a channel that is closed when Leader has changed. Get the channel before
// you call Leader, so that no change is missed.
func (n *Node) LeaderChanges() <-chan struct{} { return n.leadership.Current().Changed }

// Status returns the state of the cluster as this node sees it. Whether other nodes are alive is
// known only to the leader and to the nodes that it reaches.
func (n *Node) Status(context.Context) (admin.Status, error) {
	current, facts := n.leadership.Current(), n.machine.Facts()
	s := admin.Status{
		Node: n.cfg.ID, Leader: current.ID, Term: fsm.Term(n.raft.CurrentTerm()),
		AppliedIndex: facts.Applied, Level: facts.Level,
		Predecessors: n.machine.Predecessors(), AwaitsBackup: facts.AwaitsBackup, Condition: n.condition(),
	}
	if d, why, backup := n.machine.Doubt(), n.outside(), n.lacksBackup(); d != nil {
		s.Waiting = inDoubt + d.Why.Error()
	} else if why == "" && backup != nil {
		s.Waiting = backup.Error()
	} else {
		s.Waiting = cmp.Or(why, s.Condition.Disk, s.Condition.Certificate, s.Condition.Files)
	}
	if id := n.identity.ClusterID(); id.Known() {
		s.ClusterID = id.String()
	}
	for _, m := range n.members.Nodes() {
		s.Nodes = append(s.Nodes, admin.NodeStatus{ID: m.ID, Address: m.Address, Voter: m.Voter, Alive: m.Alive})
	}
	slices.SortFunc(s.Nodes, func(a, b admin.NodeStatus) int { return strings.Compare(a.ID, b.ID) })
	return s, nil
}
