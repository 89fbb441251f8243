package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The node that receives a change drives it: it asks the current leader to execute one step at a
// time (see step.go), so the change survives a leader failure. If the driving node fails, repeating
// the change resumes it. The exception is a replacement that has already removed the old node,
// which is completed by adding the new one.

const (
	// stepInterval is the longest delay before retrying a step that has to wait.
	stepInterval = 250 * time.Millisecond
	// retryDivisor makes a retry's delay a fraction of the time waited so far. Most waits are for
	// one fsync or one election, and a long one needs no haste.
	retryDivisor = 4
)

// retryPause returns the delay before the next attempt of something that began waited ago.
func retryPause(waited time.Duration) time.Duration {
	return min(max(waited/retryDivisor, storePause), stepInterval)
}

// Change implements admin.Operator.ChangeMembers. It works on any node, leader or not.
func (m *Manager) Change(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	steps, err := m.plan(ctx, c)
	// Liveness is unreliable on a new or busy leader, so retry for a while. Without a leader, retry
	// until ctx ends.
	for start := m.Now(); planner.IsTransient(err) && ctx.Err() == nil &&
		(errors.Is(err, leader.ErrNoLeader) || m.Now()-start < livenessTimeouts*m.HeartbeatTimeout); {
		wait.For(ctx, nil, m.HeartbeatTimeout/10)
		steps, err = m.plan(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if !c.DryRun && slices.ContainsFunc(steps, func(s planner.Step) bool {
		return s.Action == planner.Remove && s.ID == m.ID
	}) {
		defer m.DeferExit()()
	}
	id, replacing := backend.NewNonce(), false
	for i, s := range steps {
		progress(s.String())
		if c.DryRun {
			continue
		}
		if ctx.Err() != nil {
			return fmt.Errorf("cluster: %s: %w: %w", s, backend.ErrUnknown, context.Cause(ctx))
		}
		last := i == len(steps)-1
		if s.Action == planner.Remove && !last { // a voter short until the new node is promoted
			late, cancel := context.WithCancel(context.WithoutCancel(ctx))
			defer cancel()
			defer context.AfterFunc(ctx, func() { time.AfterFunc(m.Peers.Limit(finishTimeout), cancel) })()
			ctx, replacing = late, true
		}
		q := peers.Request{Kind: peers.RequestChange, Step: &s, Change: id, MoreSteps: replacing && !last}
		if err := m.RequestStep(ctx, q, i == 0, progress); err != nil {
			return fmt.Errorf("cluster: %s: %w", s, err)
		}
	}
	return nil
}

// finishTimeout is how long a half-done replacement continues after its context has ended.
const finishTimeout = 10 * time.Second

func (m *Manager) plan(ctx context.Context, c admin.MemberChange) ([]planner.Step, error) {
	adds := c.Action == admin.AddMember || c.Action == admin.ReplaceMember
	if err := member.ValidID(c.ID); err != nil && (adds || c.ID != "") {
		return nil, fmt.Errorf("%w: node id: %w", backend.ErrInvalid, err)
	}
	if adds {
		if err := member.ValidAddress(c.Address, member.Dialable); err != nil {
			return nil, fmt.Errorf("%w: address %q: %w", backend.ErrInvalid, c.Address, err)
		}
	}
	if m.Leadership.Current().ID == "" {
		return nil, planner.Transient(fmt.Errorf("%w: %w, so the members cannot be changed",
			backend.ErrRefused, leader.ErrNoLeader))
	}
	// This node might lag, and the leader might have an uncommitted change. Plan only against
	// committed members: the operator wipes a node's disk after learning that it is not a member.
	if err := m.Barrier(ctx); err != nil {
		return nil, planner.Transient(fmt.Errorf("%w: %w to be reachable, so nothing was changed: %v",
			backend.ErrRefused, leader.ErrNoLeader, err))
	}
	return planner.Plan(m.Nodes(), c)
}

// RequestStep asks the leader to execute a step, and retries until it succeeds or ctx ends. The
// first step of a change gives up on unreachable nodes after a few heartbeat timeouts; later steps
// keep waiting, so that a half-done change completes. The error wraps ErrRefused if the step had no
// effect, and ErrUnknown if the change might be partly applied.
func (m *Manager) RequestStep(ctx context.Context, q peers.Request, first bool, progress func(string)) error {
	var reason, reported string
	outcome := fmt.Errorf("%w: nothing was changed", backend.ErrRefused)
	if !first {
		outcome = backend.ErrUnknown
	}
	leaves := q.Step.Action == planner.Remove && q.Step.ID == m.ID // a retry might get no response
	for start, waited := m.Now(), time.Duration(0); ; waited += retryPause(waited) {
		refusal := m.AskLeader(ctx, q)
		if refusal.Code == peers.RefusedUnknown {
			outcome = backend.ErrUnknown
		}
		switch {
		case refusal == (peers.Refusal{}), leaves && m.pollMembers(ctx, m.otherAddresses(ctx)):
			return nil
		case refusal.Code == peers.RefusedInvalidStep,
			refusal.Code == peers.RefusedUnreachable && first && m.Now()-start > livenessTimeouts*m.HeartbeatTimeout:
			return fmt.Errorf("%w: %s", backend.ErrRefused, refusal.Reason)
		case ctx.Err() != nil:
		case waited < stepInterval, refusal.Code == peers.RefusedUnreachable && m.Now()-start < m.HeartbeatTimeout:
			reason = refusal.Reason // not reported: short waits are normal, and a new leader lacks contacts
		default:
			reason = refusal.Reason
			if reason != reported {
				reported = reason
				progress("  " + reason)
			}
		}
		wait.For(ctx, m.ctx.Done(), retryPause(waited))
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w: %s", outcome, context.Cause(ctx), reason)
		}
		if m.ctx.Err() != nil {
			return fmt.Errorf("%w: this node is shutting down; retry on another node", outcome)
		}
	}
}

// AskLeader sends a step to the leader once. If the leader is unknown or unreachable, the refusal
// is retryable.
func (m *Manager) AskLeader(ctx context.Context, q peers.Request) peers.Refusal {
	current := m.Leadership.Current()
	switch current.ID {
	case "":
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: "waiting for a leader"}
	case m.ID:
		return m.ExecuteStep(ctx, q)
	}
	r, err := m.Peers.Ask(ctx, current.Address, q)
	// Even if ctx has ended, the outcome is unknown. A new node might have a dead leader's address.
	if err != nil || r.From.ID != current.ID {
		return peers.Refusal{Code: peers.RefusedUnknown, Reason: fmt.Sprintf("waiting for leader %s to respond", current.ID)}
	}
	return r.Refusal
}
