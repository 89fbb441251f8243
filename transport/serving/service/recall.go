package service

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A Redis, etcd or Terraform client learns whether a lock is free without joining the queue.
// Nothing would recall a cached lock that no process uses, so the node does that first.
//
// One recall per request is enough. Every grant has a first use, so a lock that is cached again by
// then was really held during the request.

const (
	// recallPollMin and recallPollMax bound the pause between local reads of a recalled lock.
	recallPollMin, recallPollMax = time.Millisecond, 20 * time.Millisecond
	// claimTime is how long a node may take to replace a Claim. If the node fails in between, the
	// lock is unavailable for this long.
	claimTime = 5 * time.Second
	// recallPostponeMax limits how far recalls postpone a request's expiry. The total stays below
	// the 10 s that clients must allow for an election (S28).
	recallPostponeMax = api.RecallTimeout + 2*api.Second
)

// OnlyCached reports whether a lock has holders and all of them are cached, so that it might not be
// in use.
func OnlyCached(l *api.LockView) bool { return l.Cached > 0 && l.Cached == l.Holds }

// Recall recalls each named lock that is OnlyCached in this node's state, and waits until it has
// been returned, has turned out to be in use, or has timed out. That takes a round trip to the
// holders, or api.RecallTimeout if one does not respond. If none is cached, Recall sends nothing.
//
// ctx's request yields before it waits, and its expiry is postponed, since its client still waits.
func (s *Service) Recall(ctx context.Context, names ...string) error {
	var recalls map[string]api.Result
	for _, name := range names { // all deadlines run concurrently
		v, err := s.localLock(ctx, name)
		if err != nil {
			return err
		}
		if !OnlyCached(&v.Locks[0]) {
			continue
		}
		if recalls == nil {
			Yield(ctx)
			recalls = make(map[string]api.Result)
		}
		if recalls[name], err = s.Agent.Recall(ctx, name, false); err != nil {
			return err
		}
	}
	for name, recall := range recalls {
		if err := s.awaitReturn(ctx, name, &recall); err != nil {
			return err
		}
		s.postpone(ctx)
	}
	return nil
}

// postpone moves the expiry of ctx's request, if any, after it has waited for a recall.
func (s *Service) postpone(ctx context.Context) {
	if r := requestOf(ctx); r != nil && r.expires != 0 {
		by := max(min(s.expiry().Sub(r.expires), recallPostponeMax-r.postponed), 0)
		r.expires, r.postponed = r.expires.Add(by), r.postponed+by
	}
}

// IsCached reports whether a lock has a cached holder in this node's state.
func (s *Service) IsCached(ctx context.Context, name string) bool {
	if b, ok := s.backend.(cacheCounter); ok && !b.HasCached() {
		return false
	}
	v, err := s.localLock(ctx, name)
	return err == nil && len(v.Locks) > 0 && v.Locks[0].Cached > 0
}

// YieldIfCached calls Yield if a try for a lock would have to wait for a recall. Otherwise tries
// for a dead client's locks could hold up their identity's renewals.
func (s *Service) YieldIfCached(ctx context.Context, name string) {
	if s.IsCached(ctx, name) {
		Yield(ctx)
	}
}

// awaitReturn waits until this node's state shows the outcome of a recall.
func (s *Service) awaitReturn(ctx context.Context, name string, recall *api.Result) error {
	for n := 0; ; n++ {
		v, err := s.localLock(ctx, name)
		if err != nil {
			return err
		}
		l := &v.Locks[0]
		if v.Index >= recall.Index &&
			(!OnlyCached(l) || !l.Holders[0].Recalled || l.Holders[0].Held < v.At.Sub(recall.At)) { // or granted since
			return nil
		}
		if !wait.For(ctx, nil, wait.Backoff(n, recallPollMin, recallPollMax)) {
			return fmt.Errorf("recall %q: %w: %w", name, backend.ErrUnavailable, context.Cause(ctx))
		}
	}
}

func (s *Service) localLock(ctx context.Context, name string) (backend.View, error) {
	return s.Inspect(ctx, backend.Query{Name: name, Stale: true, Optimistic: true, Brief: true})
}

// A Claim is a brief hold without a session, which an api.WritePut with its Token replaces.
type Claim struct {
	Name  string
	Token api.Token // 0 if there is no claim
	grant api.GrantID
	owner agent.Beneficiary
}

// ClaimCached is like Recall for a client that is about to write the lock's key. It waits in the
// queue, so that a holder that constantly reacquires the lock cannot get it back first. There is no
// claim if the lock is in use or goes to an earlier waiter. The caller must replace the claim, or
// call Unclaim.
func (s *Service) ClaimCached(ctx context.Context, identity, name string, expires api.Instant) (Claim, error) {
	Yield(ctx)
	defer s.postpone(ctx)
	owner := agent.Beneficiary{Identity: identity, Proof: backend.NewNonce().Lo}
	r, err := s.Agent.Acquire(ctx, agent.Request{
		For: owner, Specs: []api.LockSpec{backend.Exclusive(name)}, MaxHold: claimTime, Expires: expires,
	})
	switch {
	case err != nil:
		return Claim{}, err
	case r.Status == api.StatusOK:
		return Claim{Name: name, Token: r.Token, grant: r.Grant, owner: owner}, nil
	case r.Status == api.StatusBusy:
		return Claim{}, nil
	}
	return Claim{}, s.Recall(ctx, name) // rejected, for example by a quota, so nothing was recalled
}

// Unclaim releases a claim, unless it has been replaced. If that fails, the claim expires.
func (s *Service) Unclaim(ctx context.Context, c Claim) {
	if c.Token != 0 {
		_, _ = s.Agent.Release(ctx, c.owner, c.Name, c.grant)
	}
}
