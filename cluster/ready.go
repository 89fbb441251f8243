package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// formingInterval is how often a bootstrap node checks whether a quorum of the initial members
	// are voters.
	formingInterval = 50 * time.Millisecond
	// formingRead is how often it performs a read meanwhile.
	formingRead = time.Second
	// readyMin and readyMax bound WaitHealthy's polling interval.
	readyMin, readyMax = 5 * time.Millisecond, 100 * time.Millisecond
)

// errStopping means that this node no longer accepts commands, but other nodes do.
var errStopping = fmt.Errorf("cluster: the node is shutting down: %w", backend.ErrClosed)

// errAwaitsBackup means that the cluster replaces a lost one and has not been restored yet.
var errAwaitsBackup = errors.New("the cluster grants nothing until a backup is restored: lockd snapshot restore FILE " +
	"(if there is none: lockd snapshot restore --no-backup)")

// errPartlyRestored means that a restore has begun, and has not completed.
var errPartlyRestored = errors.New("a backup is being restored: if that was interrupted, run the same " +
	"lockd snapshot restore again")

// errRecovering means that the grace period after a restore has not ended.
var errRecovering = errors.New("a backup was restored: nothing is granted until the old cluster's leases have expired")

// catchUp is the leader.Dependent that makes the node healthy. It performs one linearizable read,
// after which this node has applied everything that earlier leaders acknowledged. A bootstrap node
// also waits until a quorum of the initial members are voters.
func (n *Node) catchUp(ctx context.Context, current *leader.Leader) {
	for current.ID != "" && ctx.Err() == nil {
		if _, err := n.readState(ctx, false); err != nil {
			wait.For(ctx, nil, time.Second)
		} else if n.awaitFormed(ctx) {
			if n.caughtUp.Swap(current) == nil {
				close(n.firstCaughtUp)
			}
			return
		}
	}
}

// awaitCaughtUp waits until this node has caught up with a leader. It returns false if ctx ends.
func (n *Node) awaitCaughtUp(ctx context.Context) bool {
	select {
	case <-n.firstCaughtUp:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// forming reports whether this node must not serve clients yet. A bootstrap node starts as the only
// voter, so until it has added a quorum of the initial members, anything it acknowledged would be
// on one disk only. It adds no member before the log has the cluster's first entries (see begin).
// The grace period after a restore counts as forming too, and so does a suspension.
func (n *Node) forming() bool {
	if !n.formed.Load() && n.identity.Record().Formed() {
		n.formed.Store(true) // permanent; later calls avoid the identity's lock
	}
	return !n.formed.Load() || n.machine.InGracePeriod() || n.suspended()
}

// suspended reports whether this node leads, but must neither grant nor renew.
func (n *Node) suspended() bool { return n.suspension.active() && n.raft.State() == raft.Leader }

// awaitFormed waits up to formingRead for forming to end. After that the caller must read again,
// because the grace period is measured against the last entry's time.
func (n *Node) awaitFormed(ctx context.Context) bool {
	for end := n.now() + formingRead; n.forming(); wait.For(ctx, nil, formingInterval) {
		if ctx.Err() != nil || n.now() > end {
			return false
		}
	}
	return true
}

// Health returns nil if locks can be granted through this node: there is a leader, this node has
// applied everything acknowledged before it learned of that leader, and no command has waited for
// 10 s without any commit. A bootstrap node also needs a quorum of the initial members to be
// voters. Otherwise the error says what is missing.
func (n *Node) Health() error {
	current := n.leadership.Current()
	mismatch := n.machine.Mismatch()
	backup := n.lacksBackup()
	suspended := n.describeSuspension()
	stall := n.checkCommits()
	switch {
	case n.Err() != nil:
		return n.Err()
	case n.ctx.Err() != nil:
		return backend.ErrClosed
	case n.stopping.Load():
		return errStopping
	case mismatch != nil:
		return errMismatch(mismatch)
	case backup != nil:
		return fmt.Errorf("cluster: %w", backup)
	case suspended != "":
		return fmt.Errorf("cluster: %s", suspended)
	case current.ID != "" && stall != nil:
		return stall
	case current == n.caughtUp.Load(), n.spares.selfIsConnected():
		return nil
	case current.ID != "":
		return fmt.Errorf("cluster: node %s is catching up with its leader %s", n.cfg.ID, current.ID)
	}
	if why := n.reporter.waitReason(); why != "" {
		return fmt.Errorf("cluster: %w: %s", leader.ErrNoLeader, why)
	}
	return fmt.Errorf("cluster: %w", leader.ErrNoLeader)
}

// Ready is what /readyz reports. For a fixed node, it equals Health. In a fleet it only paces
// deployments, so only there does it suit the probe of an application that embeds the node.
func (n *Node) Ready() error { return n.reporter.ready() }

// lacksBackup returns the reason why a replacement cluster grants nothing yet, or nil.
func (n *Node) lacksBackup() error {
	switch facts := n.machine.Facts(); {
	case facts.GracePeriodEnd == api.InstantMax && n.restoresKeptLog():
		return n.restoreProgress()
	case facts.AwaitsBackup:
		return errAwaitsBackup
	case facts.GracePeriodEnd == api.InstantMax:
		return errPartlyRestored
	case facts.GracePeriodEnd > facts.Now:
		return fmt.Errorf("%w%s", errRecovering, countdown(n.graceLeft()))
	}
	return nil
}

// graceLeft returns how much longer nothing is granted because of an earlier cluster's leases, or 0
// if there is no such wait or its end is unknown.
func (n *Node) graceLeft() (left time.Duration) {
	facts := n.machine.Facts()
	if facts.GracePeriodEnd == api.InstantMax {
		return 0
	}
	if facts.GracePeriodEnd > facts.Now { // it lasts until an entry ends it
		left = max(1, time.Duration(facts.GracePeriodEnd.Sub(max(facts.Now, n.lastReading().Time))))
	}
	return max(left, n.suspension.quietFor())
}

// describeSuspension says why this node's leader grants nothing and for how long, or returns "".
func (n *Node) describeSuspension() string {
	if why := n.suspension.reason(); why != "" {
		return why + countdown(n.graceLeft())
	}
	return ""
}

// countdown completes the description of a wait.
func countdown(left time.Duration) string {
	if left == 0 {
		return ""
	}
	return fmt.Sprintf(" (%v left)", (left + time.Second - 1).Truncate(time.Second))
}

// WaitHealthy blocks until Health returns nil. If the node stops first, it returns Err or
// backend.ErrClosed. If ctx ends first, the error says what is missing. Without a
// Config.Logger, a long wait is explained to slog.Default.
func (n *Node) WaitHealthy(ctx context.Context) error {
	if n.cfg.withoutLogger {
		defer n.internal().ReportOutages(slog.Default())()
	}
	for pause := readyMin; ; pause = min(2*pause, readyMax) {
		err := n.Health()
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
			return fmt.Errorf("%w: %w", context.Cause(ctx), cmp.Or(n.Health(), err))
		}
	}
}

// Leader returns the current leader's ID and advertised address, or empty strings if this node
// knows of no leader.
func (n *Node) Leader() (id, address string) {
	current := n.leadership.Current()
	return current.ID, current.Address
}

// LeaderChanges returns a channel that is closed when the leader changes. Call it before Leader to
// avoid missing a change.
func (n internalNode) LeaderChanges() <-chan struct{} { return n.reporter.leaderChanges() }

// Status returns this node's view of the cluster. Only the leader and the nodes it reaches know
// which other nodes are alive.
func (n internalNode) Status(context.Context) (admin.Status, error) {
	current, facts := n.leadership.Current(), n.machine.Facts()
	s := admin.Status{
		Node: n.cfg.ID, Leader: current.ID, Term: api.Term(n.raft.CurrentTerm()),
		AppliedIndex: facts.Applied, Level: facts.Level,
		Predecessors: n.machine.Predecessors(), AwaitsBackup: facts.AwaitsBackup, Condition: n.condition(),
		GraceMS: (n.graceLeft() + time.Millisecond - 1).Milliseconds(),
	}
	d := n.machine.Mismatch()
	why := n.reporter.waitReason()
	backup := n.lacksBackup()
	if d != nil {
		s.Waiting = mismatchPrefix + d.Why.Error()
	} else if backup != nil && (why == "" || facts.AwaitsBackup && current.ID != "") {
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
	for _, r := range n.driver.Discovered() {
		s.Discovered = append(s.Discovered, admin.DiscoveredNode{ID: r.ID, Address: r.Address})
	}
	s.Discovered = slices.Compact(s.Discovered) // a node that was emptied again has two reports
	n.reporter.addStatus(&s)
	s.Obstacle = n.obstacle(s.Leader != "")
	slices.SortFunc(s.Nodes, func(a, b admin.NodeStatus) int { return strings.Compare(a.ID, b.ID) })
	return s, nil
}

// A node is healthy if its commands are committed, whatever Raft says about its leader. So it
// measures how long commands have waited without any commit. A node without commands is not
// waiting, and neither is one that sees other commands commit.

const (
	// commitWaitMax is the wait at which a node is no longer healthy.
	commitWaitMax = 10 * time.Second
	// commitProbeAfter is the wait from which a node keeps a command of its own pending. Clients
	// give up on a node after a few seconds, and none comes to a node that is not ready.
	commitProbeAfter = time.Second
)

// A commitMark changes whenever this node learns of a commit.
type commitMark struct{ applied, responded api.Index }

func (n *Node) commitMark() commitMark {
	if n.link.Unanswered() { // other nodes' commits say nothing about commands that cannot leave
		return commitMark{}
	}
	return commitMark{n.machine.AppliedIndex(), n.pending.RespondedAt()}
}

// A commitWaitStart is when a command was first seen to wait for the commit after a mark.
type commitWaitStart struct {
	after commitMark
	at    time.Duration
}

// commitWait returns how long commands have waited at this node without any commit, or 0.
func (n *Node) commitWait() time.Duration {
	if start := n.commitWaitStart.Load(); start != nil && start.after == n.commitMark() {
		return n.now() - start.at
	}
	return 0
}

// checkCommits returns an error if commands have waited for commitWaitMax.
func (n *Node) checkCommits() error {
	//fault:ready-without-commits false
	if waited := n.commitWait(); waited >= commitWaitMax {
		return fmt.Errorf("cluster: commands have waited for %v without any commit", waited.Truncate(time.Second))
	}
	return nil
}

// watchCommits maintains commitWait until ctx ends.
func (n *Node) watchCommits(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for wait.For(ctx, nil, wait.Tick(wait.Beat)) {
		n.leadership.Publish() // see raftpatch.LeaderOf
		mark, start := n.commitMark(), n.commitWaitStart.Load()
		waiting := start != nil && start.after == mark
		switch pending := n.hasPendingCommands(); {
		case !waiting && pending:
			n.commitWaitStart.Store(&commitWaitStart{mark, n.now()})
		case !waiting, !pending && n.now()-start.at < commitProbeAfter:
			n.commitWaitStart.Store(nil)
		case !pending:
			//fault:unready-node-sends-nothing skip
			probes.Go(func() { _, _ = n.readThroughLog(ctx) }) // only its commit matters
		}
	}
}

// hasPendingCommands reports whether this node waits for a commit: as the leader, or for a client.
func (n *Node) hasPendingCommands() bool {
	proposer := n.leadership.Current().Proposer
	return n.pending.Counts().Waiting > 0 || proposer != nil && proposer.InFlight()
}

var _ backend.Diagnoser = internalNode{}

// Diagnose implements backend.Diagnoser. It describes the error of Health, with the addresses at
// which a node without a leader looks for the other members.
func (n internalNode) Diagnose() error {
	err := n.Health()
	if err == nil || errors.Is(err, backend.ErrClosed) {
		return nil
	}
	text := fmt.Sprintf("node %s at %s is not ready: %s", n.cfg.ID, n.address,
		strings.TrimPrefix(err.Error(), "cluster: "))
	var others []string
	for _, m := range n.members.Members() {
		if m.ID != n.cfg.ID {
			others = append(others, m.ID+" at "+m.Address)
		}
	}
	if leader, _ := n.Leader(); leader == "" && others != nil {
		text += " (the other members are " + strings.Join(others, ", ") + ")"
	}
	return errors.New(text)
}

// ReportOutages implements backend.Diagnoser.
func (n internalNode) ReportOutages(l *slog.Logger) (stop func()) { return n.outages.Subscribe(l) }
