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

// timeLeft returns the time until a context's deadline, or leaveFor if it has none.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return leaveFor
}

// Leave announces that this replica is about to exit for good, and waits until it can do so without
// taking a vote with it. The node is then retired. After an error, its directory must be kept.
func (p *Pilot) Leave(ctx context.Context) error {
	p.with(func(s *State) { s.Leave(timeLeft(ctx)) })
	p.Wake()
	wait.Wake(p.wakeLead)
	err := p.finishLeaving(p.awaitRelease(ctx)) // first, so that no leader admits it meanwhile

	// A spare leaves without the leader's consent, and its last report would keep it a candidate.
	var audience []string
	//fault:spare-leaves-silently skip
	p.with(func(s *State) { audience = s.Farewell() })
	p.announce(ctx, audience, p.options.Interval)
	return err
}

// awaitRelease returns nil once a leaving replica can exit, or an error if its time is up.
func (p *Pilot) awaitRelease(ctx context.Context) error {
	for {
		var left time.Duration
		p.with(func(s *State) { left = s.timeToLeave() })
		if left <= 0 {
			return context.DeadlineExceeded
		}
		select {
		case <-p.released:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(left):
		}
	}
}

var errKeepsLog = errors.New("this replica keeps its directory, which might have the lost cluster's best log: " +
	"restart it before a new cluster forms. Without a log, " + withoutLog)

// finishLeaving retires the node, unless its cluster or a recovery needs its directory. timeout is
// nil if the replica has been released.
func (p *Pilot) finishLeaving(timeout error) error {
	if record := p.node.Record(); timeout != nil && record.Cluster.Known() && record.Retired == nil {
		status := p.Status()
		why := strings.Join(append([]string{cmp.Or(status.Waiting, "no successor has taken over")}, status.Problems...), "; ")
		return fmt.Errorf("%w: this replica is still a member, and keeps its directory: %s", timeout, why)
	}
	needed := false
	p.with(func(s *State) { needed = s.needsDirectory() })
	//fault:survivor-deletes-its-log false
	if needed {
		return errKeepsLog
	}
	return p.giveUp(member.Retirement{})
}

// Endings returns the endings that a replica which has left should leave behind, as Config.Endings.
// Nothing says how much time passes until they are read, so none has a wait. One that still needs a
// wait is omitted, because the first word of an ending counts. The exception is the cluster that
// has ended as this replica left it, whose Ending says whether it was clean.
func (p *Pilot) Endings() (all []member.Ending) {
	p.with(func(s *State) {
		all = slices.DeleteFunc(s.knownEndings(), func(e member.Ending) bool {
			//fault:end-leaves-no-record true
			return e.Quiet > 0 && (e.Lost || e.Cluster != s.facts.Cluster)
		})
	})
	for i := range all {
		all[i].Quiet = 0
	}
	return all
}

// Stop announces that this replica is about to exit, but remains a member. It waits briefly until a
// standby has taken its vote, if there is a sound one.
func (p *Pilot) Stop(ctx context.Context) {
	done := false
	p.with(func(s *State) {
		done = !s.isMember()
		s.Stop()
	})
	if done {
		return
	}
	p.Wake()
	wait.Wake(p.wakeLead)
	wait.For(ctx, p.released, min(timeLeft(ctx)/2, settleFor*p.options.Interval))
	var audience []string
	p.with(func(s *State) {
		s.Stopped()
		audience = s.liveMembers()
	})
	p.announce(ctx, audience, p.options.Interval)
}

// AwaitsRestart is State.AwaitsRestart. It does not block.
func (p *Pilot) AwaitsRestart(who member.Ref) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.AwaitsRestart(who)
}
