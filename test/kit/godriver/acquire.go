package main

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func (d *driver) acquire(r request) response {
	h := d.hold(r.ID)
	ctx := h.caller
	if len(r.Within) > 0 { // the innermost grant's chain has the others
		ctx = d.hold(r.Within[len(r.Within)-1]).nest(ctx)
	}
	if r.Candidate != "" {
		candidate := election.New(d.client, r.Locks[0].Name, r.Candidate)
		return h.start(r, func(f function) error { return lead(ctx, candidate, f) })
	}
	var err error
	h.grant, err = d.take(ctx, r)
	switch {
	case err != nil:
		failure := respond(response{}, err)
		if r.Job != nil && failure.Error == "invalid" {
			failure.Error = "bad_tick"
		}
		return failure
	case r.Work || r.Job != nil:
		return h.start(r, func(f function) error { return h.grant.Do(ctx, f) })
	}
	go h.notifyLoss(r.ID)
	return response{OK: true, Tokens: tokensOf(h.grant, r)}
}

func (d *driver) take(ctx context.Context, r request) (*lockapi.Grant, error) {
	ctx, cancel := withWait(ctx, r)
	defer cancel()
	if r.Ticket != "" {
		return d.client.ResumeFor(ctx, r.Ticket, millis(r.MaxHoldMillis))
	}
	if j := r.Job; j != nil {
		spec := job.Spec{
			Schedule: j.Schedule, TZ: j.TZ, Window: millis(j.WindowMillis), Attempts: int(j.Attempts),
			Days: map[string]job.Days{"either": job.EitherDay, "both": job.BothDays}[j.Days],
		}
		return d.client.Job(j.Name, spec).WithLocks(specsOf(r.Locks)...).Start(ctx, lockapi.StartOptions{Force: j.Force})
	}
	locks := d.client.All(specsOf(r.Locks)...).WithMaxHold(millis(r.MaxHoldMillis)).WithMinHold(millis(r.MinHoldMillis))
	if r.Who != "" || r.Why != "" {
		locks = locks.WithNote(r.Who, r.Why)
	}
	if r.WaitMillis == 0 {
		return locks.TryAcquire(ctx)
	}
	return locks.Acquire(ctx)
}

// withWait limits a context to the request's wait, if it has one.
func withWait(ctx context.Context, r request) (context.Context, context.CancelFunc) {
	if r.WaitMillis <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, millis(r.WaitMillis))
}

// lead calls f for one term. After a loss, Run would campaign again.
func lead(ctx context.Context, candidate *election.Election, f function) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := candidate.Run(ctx, func(term context.Context, token lockapi.Token) error {
		result := f(term, token)
		if isLost(term) {
			cancel(lockapi.ErrLost)
		}
		return result
	})
	return errors.Join(err, context.Cause(ctx))
}

func specsOf(locks []clientdriver.Lock) (specs []lockapi.LockSpec) {
	for _, l := range locks {
		switch l.Mode {
		case "shared", "read":
			specs = append(specs, lockapi.Shared(l.Name))
		case "permits":
			specs = append(specs, lockapi.Permits(l.Name, l.Permits, l.Limit))
		default:
			specs = append(specs, lockapi.Exclusive(l.Name))
		}
	}
	return specs
}

func tokensOf(g *lockapi.Grant, r request) (tokens []clientdriver.Token) {
	if r.Ticket != "" {
		for _, l := range g.Held() {
			tokens = append(tokens, clientdriver.Token(l.Token))
		}
	}
	for _, l := range r.Locks {
		tokens = append(tokens, clientdriver.Token(g.TokenOf(l.Name)))
	}
	return tokens
}
