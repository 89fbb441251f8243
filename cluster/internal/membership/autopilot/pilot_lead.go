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
	for committed := false; ctx.Err() == nil; {
		// The previous leader, or a step that failed, can have left a change uncommitted.
		committed = committed || p.node.Barrier(ctx) == nil
		pause := p.options.Interval / leavingCalls
		if committed {
			var err error
			pause, err = p.step(ctx)
			committed = err == nil
		}
		wait.For(ctx, p.wakeLead, pause)
	}
}

// step carries out the next step, if there is one, and returns the pause before the one after it.
func (p *Pilot) step(ctx context.Context) (pause time.Duration, err error) {
	var (
		step  planner.Step
		due   bool
		floor api.Token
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
		floor = s.Floor()
		if first {
			p.Wake()
		}
		if s.term != nil && slices.ContainsFunc(s.term.roster.Members, isInTransition) {
			pause /= leavingCalls
		}
	})
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch {
	case facts.LastToken < floor:
		err = p.node.RaiseTokens(ctx, floor)
	case !due:
		return pause, nil
	case step.Action == End:
		err = p.end(ctx)
	default:
		err = p.execute(ctx, step)
	}
	if err != nil {
		return p.options.Interval / 4, err
	}
	return 0, nil
}

// isInTransition reports whether the planner is likely to wait for a member.
func isInTransition(r Replica) bool { return r.Leaving != staying || r.Alive && !r.CaughtUp }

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

// end ends the cluster. No other replica learns of that before it is durable.
func (p *Pilot) end(ctx context.Context) error {
	p.ending.Store(true) // first, so that the Ending covers every grant and renewal
	ending, err := p.node.Ending(ctx)
	if err != nil {
		p.ending.Store(false)
		return err
	}
	ending.Quiet = min(ending.Quiet, quietMax)
	var retirement member.Retirement
	p.with(func(s *State) { retirement = s.retirementAfter(ending) })
	if err := p.node.Retire(retirement); err != nil {
		return err
	}
	p.options.Logger.Info("the cluster has ended", "cluster", ending.Cluster.String())
	p.with(func(s *State) { s.End(ending) })
	p.Wake()
	return nil
}
