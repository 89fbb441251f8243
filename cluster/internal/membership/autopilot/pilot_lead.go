package autopilot

import (
	"context"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// stepTimeout bounds one step. It covers a commit, and the calls that add a member.
const stepTimeout = 10 * time.Second

// Lead carries out the planner's steps, one at a time, until ctx ends. Call it whenever this node
// has become the leader, with a context that ends with its leadership.
func (p *Pilot) Lead(ctx context.Context) {
	for p.committed = false; ctx.Err() == nil; {
		wait.For(ctx, p.wakeLead, p.lead(ctx))
	}
}

// lead is one round of Lead. It returns the pause before the next.
func (p *Pilot) lead(ctx context.Context) time.Duration {
	// The previous leader, or a step that failed, can have left a change uncommitted.
	if !p.committed && p.node.Barrier(ctx) != nil {
		return p.options.Interval / leavingCalls
	}
	if p.outlive(ctx) != nil {
		return p.options.Interval / 4
	}
	pause, err := p.step(ctx)
	p.committed = err == nil
	return pause
}

// step carries out the next step, if there is one, and returns the pause before the one after it.
func (p *Pilot) step(ctx context.Context) (pause time.Duration, err error) {
	var (
		step          planner.Step
		due, forsaken bool
		floor         api.Token
		loser         member.ClusterID
	)
	facts := p.node.Facts()
	if now := p.now(); now >= p.leaseDue {
		p.longestLease, p.leaseDue = p.node.LongestLease(), now+p.options.Interval/2
	}
	facts.LongestLease = p.longestLease
	pause = p.options.Interval
	p.with(func(s *State) {
		first := s.term == nil || s.term.roster == nil
		s.Update(facts)
		step, due = s.Plan()
		floor, forsaken = s.Floor(), s.isForsaken()
		loser, _ = s.Verdict()
		if first {
			p.Wake()
		}
		if s.term != nil && slices.ContainsFunc(s.term.roster.Members, isInTransition) {
			pause /= leavingCalls
		}
	})
	ctx, cancel := context.WithTimeout(ctx, p.limit(stepTimeout))
	defer cancel()
	switch {
	case facts.LastToken < floor:
		err = p.node.RaiseTokens(ctx, floor)
	case loser.Known():
		err = p.node.Supersede(ctx, loser)
	//fault:silent-successor-hides-the-end false
	case !due && forsaken:
		_, err = p.windDown(ctx)
		return p.options.Interval / 4, err
	case !due:
		return pause, nil
	case step.Action == End:
		var waits bool
		waits, err = p.windDown(ctx)
		//fault:ends-under-holders false
		if waits {
			return p.options.Interval / leavingCalls, nil
		}
		if err == nil {
			err = p.end(ctx)
		}
	default:
		err = p.execute(ctx, step)
	}
	if err != nil {
		return p.options.Interval / 4, err
	}
	return 0, nil
}

// isInTransition reports whether the planner is likely to wait for a member.
func isInTransition(r Replica) bool {
	return r.Leaving != staying || stores(r) && !r.CaughtUp
}

func (p *Pilot) execute(ctx context.Context, step planner.Step) error {
	err := p.node.Execute(ctx, step)
	if err != nil {
		p.with(func(s *State) { s.StepFailed(step) })
		p.options.Logger.Info("membership change postponed", "step", step.String(), "why", err)
		return err
	}
	p.options.Logger.Info("membership changed", "step", step.String())
	return nil
}

// windDown tells the holders to stop if the last replica is leaving, and reports whether to wait
// for them. Meanwhile the planner keeps running, so a replica that arrives still takes over. A
// cluster that yields to a rival does not wait, because the rival waits for its leases.
//
// # Safety
//
// Invariant: when the last replica ends its cluster, no grant of its own client is valid. Any other
// grant of a session has been released or has expired, or else its holder has had a loss event
// since the wind-down began, and a warning is logged.
//
// Assumptions:
//
//   - Nothing is granted after the holders were counted. Enforced by fsm/wind_down.go: only a
//     takeover resumes granting, and this leadership, with its context, has then ended.
//   - A client releases only once its work has stopped. Enforced by rules R1 and R2 in
//     docs/internals/leases.md.
//   - The own client needs no event. Enforced by [Node.BeforeEnd].
//   - The other holders get their events and stop in time, and the replica is not killed before
//     that. Left to the user: "A full restart" in docs/reference/fleet.md.
func (p *Pilot) windDown(ctx context.Context) (waits bool, err error) {
	var leaving, patient bool
	p.with(func(s *State) { leaving, patient = s.leaving != staying, s.awaitsHolders() })
	if !leaving {
		return false, nil
	}
	holding, err := p.node.WindDown(ctx)
	if err != nil {
		return false, err
	}
	if holding > 0 && p.holding == 0 {
		p.options.Logger.Info("the last replica is leaving: waiting for the holders to stop", "locks", holding)
	}
	p.holding = holding
	return holding > 0 && patient, nil
}

// end ends the cluster. No other replica learns of that before it is durable.
func (p *Pilot) end(ctx context.Context) error {
	p.ending.Store(true) // first, so that the Ending covers every grant and renewal
	ending, err := p.node.Ending(ctx)
	ending.Quiet = min(ending.Quiet, quietMax)
	facts := p.node.Facts()
	facts.LongestLease = p.longestLease
	var retirement member.Retirement
	due := false
	p.with(func(s *State) { // a successor might have reported, or an earlier verdict been committed
		s.Update(facts)
		step, ok := s.Plan()
		//fault:end-under-holders-is-clean p.holding == 0 -> true
		ending.Clean = s.leaving != staying && p.holding == 0 && s.Awaiting().Quiet == 0
		// A successor that has granted nothing has only been waiting for the winner's own leases.
		//fault:undone-recovery-leaves-its-wait false
		if winner := s.Rival(); winner != nil && facts.InGrace && supersedes(facts.Predecessors, winner.Cluster) {
			ending.Quiet = 0
		}
		retirement, due = s.retirementAfter(ending), ok && step.Action == End
	})
	if err != nil || !due {
		//fault:ending-stays-set skip
		p.ending.Store(false)
		return err
	}
	//fault:own-grants-outlast-cluster skip
	p.node.BeforeEnd()
	if err := p.giveUp(retirement); err != nil {
		return err
	}
	if p.holding > 0 {
		p.options.Warn("the last replica has left before all holders had stopped: "+
			"the next cluster can grant their locks while they still work", "locks", p.holding)
	}
	p.options.Logger.Info("the cluster has ended", "cluster", ending.Cluster.String())
	if !retirement.Orphaned && p.node.Stores() {
		p.options.Warn("the last replica has left: "+withoutLog, "cluster", ending.Cluster.String())
	}
	p.with(func(s *State) { s.End(ending) })
	p.Wake()
	return nil
}
