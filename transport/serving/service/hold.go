package service

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

const (
	// These are the actions in the rights table for Hold, and for Free on another person's lock.
	holdByHand  = "POST /v1/locks/{name}/hold"
	freeAnother = "POST /v1/locks/{name}/free (other holder)"

	// noteTextMax keeps a note short enough for a listing.
	noteTextMax = 1024
)

// Hold acquires a lock manually, without a session. The lock is a key with a note, like a Terraform
// lock. held is false if another client holds the lock or is waiting for it. lock is its state
// afterwards. With the key of the current hold, it only updates the note and the expiry. All calls
// with one h.Request have one outcome: see api.ManualHold.
//
// Whether to acquire or to update depends on a read, which can be outdated when the command takes
// effect. Two CI jobs with one hold key both read that the lock is free, and both acquire it. The
// second then reads the lock again, finds a hold with its key, and updates that.
func (s *Service) Hold(
	ctx context.Context, who *access.Caller, h admin.HoldRequest,
) (held bool, lock api.LockView, err error) {
	by, err := noteOf(who, h.By)
	if err != nil {
		return false, lock, err
	}
	if !api.ValidText(h.Why, noteTextMax) || !api.ValidName(h.Name) {
		return false, lock, fmt.Errorf("%w: a name has 1 to %d bytes, and a reason at most %d",
			backend.ErrInvalid, api.NameSizeMax, noteTextMax)
	}
	call := holdCall{service: s, who: who, hold: h, by: by, waitEnds: time.Now().Add(h.Wait)}
	expires := s.Expiry(ctx)
	if call.lock, err = s.lock(ctx, who, h.Name); err != nil {
		return false, call.lock, err
	}
	for {
		outcome, err := call.attempt(ctx, expires)
		//fault:refused-hold-needs-no-right false
		if outcome == holdRefused {
			// The lock names its holder, and the policy might have changed during a wait.
			if err := who.Check(holdByHand, h.Name); err != nil {
				return false, api.LockView{Name: h.Name}, err
			}
		}
		if err != nil || outcome != holdAgain {
			return outcome == holdTaken, call.lock, err
		}
		expires = s.Expiry(ctx)
	}
}

// A holdCall is a call of Service.Hold in progress.
type holdCall struct {
	service  *Service
	who      *access.Caller
	hold     admin.HoldRequest
	by       admin.Note // describes the caller
	waitEnds time.Time
	lock     api.LockView // as last read
}

// A holdOutcome is the outcome of one attempt of a holdCall. It is 0 after an error.
type holdOutcome int

const (
	_           holdOutcome = iota
	holdTaken               // acquired or updated
	holdRefused             // another client is in the way, or this request's hold has ended
	holdAgain               // the lock has changed since it was read
)

// attempt sends the command that suits the lock as it was last read, and reads the lock again.
func (c *holdCall) attempt(ctx context.Context, expires api.Instant) (holdOutcome, error) {
	s := c.service
	q := c.request(expires)
	r, err := s.sendHold(ctx, q)
	if err != nil {
		return 0, err
	}
	if c.lock, err = s.lock(ctx, c.who, c.hold.Name); err != nil {
		if r.Status == api.StatusOK && r.Grant != 0 { // this attempt took it
			s.work.Go(func() {
				defer s.Panics.Contain(protocol, nil)
				s.Agent.Withdraw(s.ctx, q.For, c.hold.Name, r.Grant)
			})
		}
		return 0, fmt.Errorf("%w: %s", backend.ErrUnknown, err.Error()) // it might be held
	}
	return c.outcome(&q, &r)
}

// outcome interprets the response r to q, given the lock as it was read afterwards.
func (c *holdCall) outcome(q *agent.Request, r *api.Result) (holdOutcome, error) {
	_, token := c.ownHold()
	succeeded, keyHolds := r.Status == api.StatusOK, token != 0
	switch {
	case succeeded && !keyHolds: // it has already expired or been freed
		return holdTaken, nil
	case succeeded && token == r.Token:
		return holdTaken, nil
	case succeeded:
		// This is another request's hold, which can be withdrawn until a retry has found it.
		c.hold.Request = q.Key.Lo
		return holdAgain, nil
	case r.Status == api.StatusNotHeld:
		return holdRefused, nil
	case r.Status == api.StatusBusy && (q.Manual.Replaces != 0 || time.Now().Before(c.waitEnds)):
		return holdAgain, nil // the key has changed in the meantime
	case keyHolds: // another request with this key was faster
		return holdAgain, nil
	}
	return holdRefused, nil
}

// sendHold returns StatusOK, a status that means that the lock was not acquired, or an error.
func (s *Service) sendHold(ctx context.Context, q agent.Request) (api.Result, error) {
	r, err := s.Agent.Acquire(ctx, q)
	if err != nil || r.Status == api.StatusBusy || r.Status == api.StatusTimeout || r.Status == api.StatusNotHeld {
		return r, err
	}
	return r, backend.Refusal(q.Specs, r)
}

// ownHold is manualHold for a hold that has the caller's key and identity.
func (c *holdCall) ownHold() (admin.Note, api.Token) {
	note, token := manualHold(&c.lock)
	if token != 0 && note.SameHolder(&c.by) && c.who.Owns(c.lock.Holders[0].Identity) {
		return note, token
	}
	return admin.Note{}, 0
}

// request returns the request that acquires the lock, or updates the caller's hold of it.
func (c *holdCall) request(expires api.Instant) agent.Request {
	h := &c.hold
	note, token := c.ownHold()
	var wait time.Duration
	switch {
	case token == 0:
		note = c.by
		note.Info = h.Why
		wait = max(0, time.Until(c.waitEnds))
	case h.Why != "" && h.Why != note.Info:
		note.Info = h.Why
		note.Before += time.Duration(c.lock.Holders[0].Held)
	}
	// The owner tells later requests who waits, and why. It is unique, or attempts re-enter.
	unique := fmt.Sprintf("%s%x", admin.OwnerPrefix, uint32(backend.NewNonce().Lo))
	return agent.Request{
		For:     agent.Beneficiary{Identity: c.who.IdentityOrAddress()},
		Specs:   []api.LockSpec{backend.Exclusive(h.Name)},
		Owner:   admin.NotedOwner(unique, c.by.Who, h.Why),
		Key:     agent.ManualKey(h.Name, h.Request, c.holder()...),
		Manual:  &api.ManualHold{Value: note.String(), TTL: h.Life, Replaces: token},
		Wait:    wait,
		Expires: expires,
	}
}

// holder returns what identifies the holder for agent.ManualKey. See admin.Note.SameHolder.
func (c *holdCall) holder() []string {
	if c.hold.By.Key == "" {
		return []string{"name", c.by.Who, c.who.Owner()}
	}
	return []string{"key", c.hold.By.Key, c.who.Owner()}
}

// lock returns a lock's state, omitting other lock names that the client must not read.
func (s *Service) lock(ctx context.Context, who *access.Caller, name string) (api.LockView, error) {
	view, err := s.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(view.Locks) == 0 {
		return api.LockView{Name: name}, err
	}
	who.RedactLocks(view.Locks)
	return view.Locks[0], nil
}
