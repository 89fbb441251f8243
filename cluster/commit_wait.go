package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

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
