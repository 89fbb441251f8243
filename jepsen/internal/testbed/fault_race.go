//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"
)

// ErrNonVoterLeads means that a node reported that it leads, and that it has no vote.
var ErrNonVoterLeads = errors.New("a non-voter leads")

// raceWindow is about how long a configuration change takes, from the operator's node to the
// leader's disk.
const raceWindow = 8 * time.Millisecond

// raceStop demotes a follower, and stops the leader while it executes that change. The leader then
// chooses a successor among the voters that it knows.
func (c *churn) raceStop(ctx context.Context) {
	old := c.leaderOrAny(ctx, c.rng)
	c.race(ctx, c.follower(ctx, c.rng), func() {
		old.stop(syscall.SIGTERM, readyTimeout)
		_ = old.start() // restoreMembers reports a node that does not start
	})
}

// raceTransfer demotes a follower while a second operator transfers leadership to it.
func (c *churn) raceTransfer(ctx context.Context) {
	n := c.follower(ctx, c.rng)
	var operator sync.WaitGroup
	operator.Go(func() { _ = c.members(ctx, "transfer", "--to", n.ID) })
	c.race(ctx, n, operator.Wait)
}

// race demotes a node, and runs rival as the change begins. It then checks that the node does not
// lead, and promotes it again.
func (c *churn) race(ctx context.Context, n *Node, rival func()) {
	delay := time.Duration(c.rng.Int64N(int64(raceWindow)))
	var racing sync.WaitGroup
	err := c.membersWith(ctx, sync.OnceFunc(func() {
		racing.Go(func() {
			time.Sleep(delay)
			rival()
		})
	}), "demote", n.ID)
	racing.Wait()
	c.uncertain = c.uncertain || err != nil
	if c.leadsAsNonVoter(ctx, n) {
		c.violation = fmt.Errorf("%w: %s", ErrNonVoterLeads, n.ID)
	}
	_ = c.change(ctx, "promote", n.ID)
}

// leadsAsNonVoter asks the node itself, since another might not know of its latest promotion. It
// asks twice, since one listing could combine an old leader with a new configuration.
func (r *Rig) leadsAsNonVoter(ctx context.Context, n *Node) bool {
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer done()
	for range 2 {
		all, _ := r.listMembers(ctx, n.Address)
		if !slices.ContainsFunc(all, func(m listedMember) bool { return m.ID == n.ID && m.Leader && !m.Voter }) {
			return false
		}
	}
	return true
}
