//go:build linux

package testbed

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// electionMax is how long a leader stays isolated if no other node succeeds it. It is enough
	// for a dozen elections, so that a busy host is no explanation.
	electionMax = 20 * time.Second
	// healthTimeout is how long an isolation waits for the cluster to recover from earlier faults.
	healthTimeout = 3 * time.Second
)

// isolatesLeader reports whether the fault cuts all links between the leader and its peers.
func (f Fault) isolatesLeader() bool {
	return f.Name == "leader-partition" || f.Name == "leader-isolation"
}

// canSpareLeader reports whether the followers could elect a leader on their own. After an earlier
// fault, one of them might be down or have no vote.
func (r *Rig) canSpareLeader(ctx context.Context) bool {
	ctx, done := context.WithTimeout(ctx, healthTimeout)
	defer done()
	if len(r.Nodes) < 3 || r.Ready(ctx) != nil {
		return false
	}
	voters, err := r.voters(ctx)
	return err == nil && len(voters) == len(r.Nodes)
}

// awaitSuccessor reports whether another node than the isolated one leads within electionMax. It
// waits even if ctx has ended, because a shorter wait would prove nothing.
func (r *Rig) awaitSuccessor(ctx context.Context, isolated string) bool {
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), electionMax)
	defer done()
	for {
		for _, n := range r.Nodes {
			if n.ID != isolated && n.Status(ctx).Leader == n.ID {
				return true
			}
		}
		if !wait.For(ctx, nil, changePause) {
			return false
		}
	}
}
