package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/agent"
)

const (
	// These are the actions in the rights table for Hold, and for Free on another person's lock.
	holdByHand  = "/lockd.v1.Operator/Hold"
	freeAnother = "/lockd.v1.Operator/Free (other holder)"

	// claimTime is how long a node may take between acquiring a lock for a person and writing the
	// note, which are two log entries. If the node fails while waiting, it may still acquire the
	// lock, which then stays unavailable for this long.
	claimTime = 5 * time.Second
	// noteTextMax keeps a note short enough for a listing.
	noteTextMax = 1024
	// personSizeMax limits a person's name, which is part of the owner while the request waits.
	personSizeMax = fsm.OwnerSizeMax - 32
)

// Hold acquires a lock manually, without a session. The lock is a key with a note, like a Terraform
// lock. held is false if another client holds the lock or is waiting for it. lock is its state
// afterwards. Hold is safe to retry: with the key of the current hold, it only updates the note
// and the expiry.
func (s *Service) Hold(
	ctx context.Context, who *access.Caller, h admin.Hold,
) (held bool, lock fsm.LockView, err error) {
	by, err := noteOf(who, h.By)
	if err == nil {
		err = checkHold(who, &h)
	}
	sessionless := agent.Beneficiary{Identity: who.IdentityOrAddress(), Proof: backend.NewNonce().Lo}
	for end := time.Now().Add(h.Wait); err == nil; {
		expires := s.Expiry(ctx) // the sender may have given up on an update and sent another
		if lock, err = s.lock(ctx, who, h.Name); err != nil {
			break
		}
		next, write, claimed := by, fsm.Write{Name: h.Name, Kind: fsm.WritePut, TTL: h.Life}, fsm.Result{}
		if has, token := byHand(&lock); token != 0 && has.SameHolder(&by) && who.Owns(lock.Holders[0].Identity) {
			if h.Recursive && lock.Kind != fsm.KindPrefix {
				return false, lock, &backend.ConflictError{Spec: backend.Prefix(h.Name), Kind: lock.Kind}
			}
			if write.Token, next = token, has; h.Why != "" && h.Why != has.Info {
				next.Info, next.Before = h.Why, has.Before+time.Duration(lock.Holders[0].Held)
			}
		} else {
			if claimed, err = s.claim(ctx, sessionless, claimOf(&h, &lock, by.Who, end)); err != nil {
				break
			}
			expires = 0 // the claim expires soon enough
			if write.Token, next.Info, write.TTL = claimed.Token, h.Why, max(0, h.Life); write.Token == 0 {
				lock, err = s.lock(ctx, who, h.Name)
				return false, lock, err
			}
		}
		write.Value = next.String()
		var r fsm.Result
		if r, err = s.Agent.Write(ctx, who.IdentityOrAddress(), []fsm.Write{write}, expires); err == nil &&
			r.Status == fsm.StatusOK {
			lock, err = s.lock(ctx, who, h.Name)
			return true, lock, err
		}
		if err == nil && r.Status != fsm.StatusBusy { // busy: the lock was released or changed in the meantime
			err = backend.ErrorOf(r)
		}
		if err != nil && claimed.Grant != 0 && !errors.Is(err, backend.ErrUnknown) {
			_, _ = s.Agent.Release(ctx, sessionless, h.Name, claimed.Grant) // if this fails, the claim expires
		}
	}
	return false, lock, err
}

// checkHold validates a request, and checks the rights to the names below a prefix.
func checkHold(who *access.Caller, h *admin.Hold) error {
	if !fsm.ValidText(h.Why, noteTextMax) || !fsm.ValidName(h.Name) {
		return fmt.Errorf("%w: a name has 1 to %d bytes, and a reason at most %d",
			backend.ErrInvalid, fsm.NameSizeMax, noteTextMax)
	}
	if !h.Recursive {
		return nil
	}
	if err := backend.CheckPrefix(h.Name); err != nil {
		return err
	}
	return who.CheckPrefix(holdByHand, h.Name)
}

// claimOf returns the request that claims a lock for a hold, waiting until end.
func claimOf(h *admin.Hold, lock *fsm.LockView, who string, end time.Time) agent.Request {
	q := agent.Request{
		Specs: []fsm.LockSpec{backend.Exclusive(h.Name)}, Wait: max(0, time.Until(end)), MaxHold: claimTime,
		Owner: fmt.Sprintf("%s, by hand ~%x", who, uint32(backend.NewNonce().Lo)), // unique, or it would re-enter
	}
	if h.Recursive {
		q.Specs[0] = backend.Prefix(h.Name)
	}
	if len(lock.Overlaps) > 0 { // otherwise the key is useless, and feature level 1 would reject it
		q.HoldKey = h.By.Key
	}
	return q
}

// claim acquires a lock briefly, waiting in the queue where others can see it. The token is 0 if
// another client holds the lock.
func (s *Service) claim(ctx context.Context, to agent.Beneficiary, q agent.Request) (fsm.Result, error) {
	q.For, q.Expires = to, s.Expiry(ctx)
	r, err := s.Agent.Acquire(ctx, q)
	switch {
	case errors.Is(err, backend.ErrNotAcquired), err == nil &&
		(r.Status == fsm.StatusBusy || r.Status == fsm.StatusTimeout):
		return fsm.Result{}, nil
	case err == nil:
		err = backend.Refusal(q.Specs, r)
	}
	return r, err
}

// Free releases a lock acquired with Hold. lock is its state beforehand. If freed is false, nothing
// changed: the lock is free or has another holder. Free never affects the next holder, even if the
// request is delayed.
func (s *Service) Free(
	ctx context.Context, who *access.Caller, f admin.Free,
) (freed bool, lock fsm.LockView, err error) {
	by, err := noteOf(who, f.By)
	forced := false
	for expires := s.Expiry(ctx); err == nil; {
		if lock, err = s.lock(ctx, who, f.Name); err != nil {
			break
		}
		has, token := byHand(&lock)
		own := token != 0 && who.Owns(lock.Holders[0].Identity)
		if !own {
			action := holdByHand // needed to see the lock's details
			if f.Force && !who.MayDo(action, f.Name) {
				action = freeAnother // so that the error names all the rights that are missing
			}
			if err := who.Check(action, f.Name); err != nil {
				return false, fsm.LockView{Name: f.Name}, err
			}
		}
		switch meant := has.SameHolder(&by) && (own || forced); {
		case token == 0, !meant && !f.Force:
			return false, lock, nil
		case !meant:
			if !own { // otherwise it is the same identity without the key
				if err := who.Check(freeAnother, f.Name); err != nil {
					return false, lock, err
				}
			}
			by, f.Force, forced = has, false, true // never free the next holder
		}
		var r fsm.Result
		r, err = s.Agent.Write(ctx, who.IdentityOrAddress(), []fsm.Write{{Name: f.Name, Token: token, Kind: fsm.WriteDelete}},
			expires)
		switch {
		case err != nil:
		case r.Status == fsm.StatusOK:
			return true, lock, nil
		case r.Status != fsm.StatusBusy: // busy: it changed in the meantime
			err = backend.ErrorOf(r)
		}
	}
	return false, lock, err
}

// noteOf returns the note for a person's hold.
func noteOf(who *access.Caller, p admin.Person) (admin.Note, error) {
	n := admin.Note{
		KeyHash: fsm.HashHoldKey(p.Key), Operation: admin.NoteByHand, Created: time.Now().UTC().Truncate(time.Second),
	}
	if len(p.Key) > fsm.HoldKeySizeMax {
		return n, fmt.Errorf("%w: a hold key has at most %d bytes", backend.ErrInvalid, fsm.HoldKeySizeMax)
	}
	if who.HasPolicy() {
		n.Identity = who.Identity()
	}
	if n.Who = cmp.Or(p.As, n.Identity, p.User); n.Who == "" || !fsm.ValidText(n.Who, personSizeMax) {
		return n, fmt.Errorf("%w: the holder needs a name of at most %d bytes", backend.ErrInvalid, personSizeMax)
	}
	return n, nil
}

// byHand returns the note and token of a manually held lock. The token is 0 for any other lock.
func byHand(lock *fsm.LockView) (admin.Note, fsm.Token) {
	if len(lock.Holders) == 0 || !lock.Holders[0].ByValue { // its guest, if any, comes second
		return admin.Note{}, 0
	}
	h := &lock.Holders[0]
	note := fsm.HolderView{Owner: h.Value} // h.Owner may be truncated
	if n, ok := admin.NoteOf(&note); ok && n.Operation == admin.NoteByHand {
		return n, h.Token
	}
	return admin.Note{}, 0
}

// lock returns a lock's state, omitting other lock names that the client must not read.
func (s *Service) lock(ctx context.Context, who *access.Caller, name string) (fsm.LockView, error) {
	view, err := s.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(view.Locks) == 0 {
		return fsm.LockView{Name: name}, err
	}
	who.RedactLocks(view.Locks)
	return view.Locks[0], nil
}
