package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

// announceTries is small, because most addresses that fail are those of replicas that have exited.
const announceTries = 3

// announce calls the addresses, and waits a limited time for the replies.
func (p *Pilot) announce(ctx context.Context, audience []string, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, address := range slices.Compact(slices.Sorted(slices.Values(audience))) {
		calls.Go(func() {
			for failures := 0; failures < announceTries; wait.For(ctx, nil, p.options.Interval/leavingCalls) {
				err := p.call(ctx, address)
				if err == nil || ctx.Err() != nil {
					return
				}
				if !errors.Is(err, errBusy) {
					failures++
				}
			}
		})
	}
	calls.Wait()
}

func (p *Pilot) release() {
	select {
	case <-p.released:
	default:
		close(p.released)
	}
}

// patienceMax is how long a leaving voter waits for a newcomer to become ready, in intervals.
const patienceMax = 3 * stableAfter

// Leave announces that this replica is about to exit for good, and waits until it can do so without
// taking a vote with it. The node is then retired. If ctx ends first, the node remains a voter.
func (p *Pilot) Leave(ctx context.Context) error {
	patience := patienceMax * p.options.Interval
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	announce := func(how Leaving) {
		p.with(func(s *State) { s.Leave(how) })
		p.Wake()
		wait.Wake(p.wakeLead)
	}
	announce(LeavingSoon)
	hurry := time.AfterFunc(patience, func() { announce(LeavingNow) })
	defer hurry.Stop()
	select {
	case <-p.released:
		err := p.node.Retire(member.Retirement{}) // first, so that no leader admits it meanwhile
		//fault:spare-leaves-silently skip
		p.sayGoodbye(ctx)
		return err
	case <-ctx.Done():
		why := "no other replica has taken over"
		if status := p.Status(); status.Waiting != "" || status.Problems != nil {
			why = cmp.Or(status.Waiting, strings.Join(status.Problems, "; "))
		}
		what := "is still a member"
		p.with(func(s *State) {
			if s.hasLastCopy() {
				what = "might have the last copy of the stored values and jobs, and keeps its directory"
			}
		})
		return fmt.Errorf("this replica %s: %s: %w", what, why, context.Cause(ctx))
	}
}

// Stop announces that this replica is about to exit, but remains a member. It waits briefly until a
// standby has taken its vote, if there is a sound one.
func (p *Pilot) Stop(ctx context.Context) {
	done := false
	p.with(func(s *State) {
		done = s.isExiting() || !s.isMember()
		s.Stop()
	})
	if done {
		return
	}
	p.Wake()
	wait.Wake(p.wakeLead)
	patience := settleFor * p.options.Interval
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	wait.For(ctx, p.released, patience)
	p.with((*State).Stopped)
}

// sayGoodbye tells the leader that a replica without a log is leaving, which it can do without the
// leader's consent. Its last report would otherwise keep it a candidate. The leader would try to
// add it at an address that drops packets, and take no other step until that has timed out.
func (p *Pilot) sayGoodbye(ctx context.Context) {
	var audience []string
	p.with(func(s *State) {
		if s.leader != "" && !s.isMember() {
			audience = append(s.hints(), s.leader)
		}
	})
	p.announce(ctx, audience, p.options.Interval)
}
