package service

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/agent"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// holdAtFirstLevel executes a request with an api.ManualHold in a cluster that does not support it
// yet: it claims the lock, and then replaces the claim with the key. Attempts do not recognize each
// other, so a refusal says nothing about an earlier one.
func (s *Service) holdAtFirstLevel(ctx context.Context, q agent.Request) (api.Result, error) {
	m := q.Manual
	put := api.Write{Name: q.Specs[0].Name, Kind: api.WritePut, Token: m.Replaces, Value: m.Value, TTL: m.TTL}
	if put.Token != 0 {
		return s.Agent.Write(ctx, q.For.Identity, []api.Write{put}, q.Expires)
	}
	q.For.Proof = backend.NewNonce().Lo
	claim, err := s.Agent.Acquire(ctx, agent.Request{
		For: q.For, Specs: q.Specs, Owner: q.Owner, Wait: q.Wait, MaxHold: claimTime, Expires: q.Expires,
	})
	if errors.Is(err, backend.ErrNotAcquired) {
		return api.Result{Status: api.StatusTimeout}, nil
	}
	if err != nil || claim.Status != api.StatusOK {
		return claim, err
	}
	put.Token, put.TTL = claim.Token, max(0, m.TTL)
	r, err := s.Agent.Write(ctx, q.For.Identity, []api.Write{put}, 0) // the claim expires soon enough
	if r.Status != api.StatusOK && !errors.Is(err, backend.ErrUnknown) {
		s.Unclaim(ctx, Claim{Name: put.Name, Token: claim.Token, grant: claim.Grant, owner: q.For})
	}
	return r, err
}
