package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Only a fleet's leader knows the spares, so every other replica asks it to check or finalize an
// upgrade.

var errNotLeader = errors.New("the fleet has no leader that responds")

func (s fleetSpares) behind() string { return s.pilot.SparesBehind() }

// finalize retries through elections until ctx ends.
func (s fleetSpares) finalize(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	for {
		u, err := s.finalizeAsLeader(ctx, dryRun)
		if errors.Is(err, errNotLeader) {
			u, err = s.finalizeAtLeader(ctx, dryRun)
		}
		switch {
		case !errors.Is(err, errNotLeader):
			return u, err
		case s.node.ctx.Err() != nil:
			return u, fmt.Errorf("cluster: %w", backend.ErrClosed)
		case !wait.For(ctx, nil, readyMax):
			return u, fmt.Errorf("cluster: %w: %w: %w", backend.ErrUnavailable, err, context.Cause(ctx))
		}
	}
}

// finalizeAsLeader returns errNotLeader unless this node leads. A new leader first waits for the
// spares to report.
func (s fleetSpares) finalizeAsLeader(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	n := s.node
	for n.leadership.Current().Proposer != nil && n.ctx.Err() == nil {
		spares, complete := s.pilot.SpareLevels()
		if n.machine.Level() >= n.peers.MaxLevel { // nothing can be raised, so silence is no obstacle
			spares, complete = slices.DeleteFunc(spares, func(l admin.NodeLevel) bool { return l.Latest == 0 }), true
		}
		if complete {
			return n.finalize(ctx, spares, dryRun)
		}
		if !wait.For(ctx, nil, readyMax) {
			return admin.Upgrade{}, fmt.Errorf("cluster: %w: a new leader is waiting for the spares to report: %w",
				backend.ErrUnavailable, context.Cause(ctx))
		}
	}
	return admin.Upgrade{}, errNotLeader
}

// finalizeAtLeader asks another replica that leads. After errNotLeader, the caller can retry.
func (s fleetSpares) finalizeAtLeader(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	n, leader := s.node, s.pilot.Status().Leader
	if leader == "" {
		return admin.Upgrade{}, errNotLeader
	}
	r, err := n.peers.Ask(ctx, leader, peers.Request{Kind: peers.RequestUpgrade, Finalize: !dryRun})
	switch {
	case err != nil:
		return admin.Upgrade{}, fmt.Errorf("%w: %v", errNotLeader, err)
	case r.Upgrade != nil && r.Refusal != (peers.Refusal{}):
		return *r.Upgrade, fmt.Errorf("%w: %s", backend.ErrRefused, r.Refusal.Reason)
	case r.Upgrade != nil:
		return *r.Upgrade, nil
	case r.Refusal.Final():
		return admin.Upgrade{}, fmt.Errorf("%w: node %s %s", backend.ErrRefused, r.From.ID, r.Refusal.Reason)
	case r.From.Level < n.peers.MaxLevel:
		return s.finalizeUnderOlderLeader(ctx, dryRun)
	}
	return admin.Upgrade{}, fmt.Errorf("%w: node %s: %s", errNotLeader, r.From.ID, r.Refusal.Reason)
}

// finalizeUnderOlderLeader answers for a leader of 0.2.0, which lacks the request. That leader
// blocks the upgrade, whatever the other spares run.
func (s fleetSpares) finalizeUnderOlderLeader(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	n := s.node
	var self []admin.NodeLevel
	if _, isMember := n.table.Member(n.cfg.ID); !isMember {
		self = []admin.NodeLevel{{ID: n.cfg.ID, Latest: n.peers.MaxLevel}}
	}
	u := n.upgrade(ctx, self)
	switch err := checkUpgraded(u); {
	case err == nil: // it has been replaced meanwhile
		return u, errNotLeader
	case dryRun:
		return u, nil
	default:
		return u, err
	}
}

// serveUpgrade replies with an Upgrade if the outcome is definite. A Refusal beside that stands
// for ErrRefused.
func (s fleetSpares) serveUpgrade(ctx context.Context, q peers.Request) (r peers.Reply) {
	switch u, err := s.finalizeAsLeader(ctx, !q.Finalize); {
	case err == nil:
		r.Upgrade = &u
	case errors.Is(err, backend.ErrRefused):
		reason := strings.TrimPrefix(err.Error(), backend.ErrRefused.Error()+": ")
		r.Upgrade, r.Refusal = &u, peers.Refusal{Code: peers.RefusedInvalidStep, Reason: reason}
	default:
		r.Refusal = peers.Refusal{Code: peers.RefusedUnavailable, Reason: err.Error()}
	}
	return r
}
