package service

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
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
	// personSizeMax limits a person's name, which is part of the owner while the request waits.
	personSizeMax = api.OwnerSizeMax - 32
)

// Hold acquires a lock manually, without a session. The lock is a key with a note, like a Terraform
// lock. held is false if another client holds the lock or is waiting for it. lock is its state
// afterwards. With the key of the current hold, it only updates the note and the expiry. All calls
// with one h.Request have one outcome: see api.ManualHold.
func (s *Service) Hold(
	ctx context.Context, who *access.Caller, h admin.Hold,
) (held bool, lock api.LockView, err error) {
	by, err := noteOf(who, h.By)
	if err == nil {
		err = checkHold(who, &h)
	}
	if err != nil {
		return false, lock, err
	}
	end := time.Now().Add(h.Wait)
	expires := s.Expiry(ctx)
	if lock, err = s.lock(ctx, who, h.Name); err != nil {
		return false, lock, err
	}
	for ; ; expires = s.Expiry(ctx) {
		q := holdRequest(who, &h, by, &lock)
		if q.Manual.Replaces == 0 {
			q.Wait = max(0, time.Until(end))
		} else if err := checkScope(&h, &lock); err != nil {
			return false, lock, err
		}
		q.Expires = expires
		r, err := s.sendHold(ctx, q)
		if err != nil {
			return false, lock, err
		}
		if lock, err = s.lock(ctx, who, h.Name); err != nil {
			if r.Status == api.StatusOK && r.Grant != 0 { // this attempt took it
				s.work.Go(func() {
					defer s.Panics.Contain(protocol, nil)
					s.Agent.Withdraw(s.ctx, q.For, h.Name, r.Grant)
				})
			}
			return false, lock, fmt.Errorf("%w: %s", backend.ErrUnknown, err.Error()) // it might be held
		}
		_, token := ownHold(who, &by, &lock)
		switch status := r.Status; {
		case status == api.StatusOK && token != 0 && token != r.Token:
			// This is another request's hold, which can be withdrawn until a retry has found it.
			h.Request = q.Key.Lo
		case status == api.StatusOK && token != 0:
			err = checkScope(&h, &lock) // another request with this key might have taken it
			return err == nil, lock, err
		case status == api.StatusBusy && (q.Manual.Replaces != 0 || time.Now().Before(end)):
			// the key has changed in the meantime
		case status == api.StatusNotHeld, token == 0:
			return status == api.StatusOK, lock, nil
		}
	}
}

// LockState tries to take a lock as a key without an expiry, for a client that repeats one request
// until it succeeds, as Terraform does. id identifies the holder, and info is the key's value. A
// cached lock is recalled first.
//
// The status is StatusOK if the holder has the lock, StatusBusy if the name is taken, and
// StatusNotHeld if this request's hold has already ended. If ctx ends first, the attempt is
// withdrawn, along with a hold that no other attempt has found.
func (s *Service) LockState(
	ctx context.Context, who *access.Caller, name, id, info string, expires api.Instant,
) (api.Result, error) {
	Yield(ctx)                                   // a recall can take seconds
	holder := []string{"state", id, who.Owner()} // every rejected client learns the ID
	request := sha256.Sum256([]byte(info))
	return s.Agent.Acquire(ctx, agent.Request{
		For: agent.Beneficiary{Identity: who.IdentityOrAddress()}, Specs: []api.LockSpec{backend.Exclusive(name)},
		Key:    agent.ManualKey(name, binary.LittleEndian.Uint64(request[:]), holder...),
		Manual: &api.ManualHold{Value: info, Polls: true}, Expires: expires,
	})
}

// sendHold returns StatusOK, a status that means that the lock was not acquired, or an error.
func (s *Service) sendHold(ctx context.Context, q agent.Request) (api.Result, error) {
	r, err := s.Agent.Acquire(ctx, q)
	if err != nil || r.Status == api.StatusBusy || r.Status == api.StatusTimeout || r.Status == api.StatusNotHeld {
		return r, err
	}
	return r, backend.Refusal(q.Specs, r)
}

// checkScope rejects a prefix request for the caller's hold of only the name itself.
func checkScope(h *admin.Hold, held *api.LockView) error {
	if h.Prefix && held.Kind != api.KindPrefix {
		return &backend.ConflictError{Spec: backend.Prefix(h.Name), Kind: held.Kind}
	}
	return nil
}

// ownHold is byHand for a hold that is the caller's.
func ownHold(who *access.Caller, by *admin.Note, lock *api.LockView) (admin.Note, api.Token) {
	if has, token := byHand(lock); token != 0 && has.SameHolder(by) && who.Owns(lock.Holders[0].Identity) {
		return has, token
	}
	return admin.Note{}, 0
}

// checkHold validates a request, and checks the rights to the names below a prefix.
func checkHold(who *access.Caller, h *admin.Hold) error {
	if !api.ValidText(h.Why, noteTextMax) || !api.ValidName(h.Name) {
		return fmt.Errorf("%w: a name has 1 to %d bytes, and a reason at most %d",
			backend.ErrInvalid, api.NameSizeMax, noteTextMax)
	}
	if !h.Prefix {
		return nil
	}
	if err := backend.CheckPrefix(h.Name); err != nil {
		return err
	}
	return who.CheckPrefix(holdByHand, h.Name)
}

// holdRequest returns the request that takes a lock, or changes the caller's hold of it.
func holdRequest(who *access.Caller, h *admin.Hold, by admin.Note, lock *api.LockView) agent.Request {
	note, token := ownHold(who, &by, lock)
	switch {
	case token == 0:
		note = by
		note.Info = h.Why
	case h.Why != "" && h.Why != note.Info:
		note.Info = h.Why
		note.Before += time.Duration(lock.Holders[0].Held)
	}
	holder := []string{"key", h.By.Key}
	if h.By.Key == "" { // see Note.SameHolder
		holder = []string{"name", by.Who}
	}
	holder = append(holder, who.Owner())
	q := agent.Request{
		For:     agent.Beneficiary{Identity: who.IdentityOrAddress()},
		Specs:   []api.LockSpec{backend.Exclusive(h.Name)},
		Owner:   fmt.Sprintf("%s, by hand ~%x", by.Who, uint32(backend.NewNonce().Lo)), // unique, or a claim would re-enter
		Key:     agent.ManualKey(h.Name, h.Request, holder...),
		HoldKey: h.By.Key,
		Manual:  &api.ManualHold{Value: note.String(), TTL: h.Life, Replaces: token},
	}
	if h.Prefix {
		q.Specs[0] = backend.Prefix(h.Name)
	}
	return q
}

// Free releases a lock acquired with Hold. lock is its state beforehand. If freed is false, nothing
// changed: the lock is free or has another holder. Free never affects the next holder, even if the
// request is delayed.
func (s *Service) Free(
	ctx context.Context, who *access.Caller, f admin.Free,
) (freed bool, lock api.LockView, err error) {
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
				return false, api.LockView{Name: f.Name}, err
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
			// Never free the next holder.
			by = has
			f.Force = false
			forced = true
		}
		var r api.Result
		r, err = s.Agent.Write(ctx, who.IdentityOrAddress(), []api.Write{{Name: f.Name, Token: token, Kind: api.WriteDelete}},
			expires)
		switch {
		case err != nil:
		case r.Status == api.StatusOK:
			return true, lock, nil
		case r.Status != api.StatusBusy: // busy: it changed in the meantime
			err = backend.ErrorOf(r)
		}
	}
	return false, lock, err
}

// noteOf returns the note for a person's hold.
func noteOf(who *access.Caller, p admin.Person) (admin.Note, error) {
	n := admin.Note{
		KeyHash: api.HashHoldKey(p.Key), Operation: admin.NoteByHand, Created: time.Now().UTC().Truncate(time.Second),
	}
	if len(p.Key) > api.HoldKeySizeMax {
		return n, fmt.Errorf("%w: a hold key has at most %d bytes", backend.ErrInvalid, api.HoldKeySizeMax)
	}
	if who.Owner() != "" {
		n.Identity = who.Identity()
	}
	n.Who = cmp.Or(p.Who, n.Identity, p.User)
	if n.Who == "" || !api.ValidText(n.Who, personSizeMax) {
		return n, fmt.Errorf("%w: the holder needs a name of at most %d bytes", backend.ErrInvalid, personSizeMax)
	}
	return n, nil
}

// byHand returns the note and token of a manually held lock. The token is 0 for any other lock.
func byHand(lock *api.LockView) (admin.Note, api.Token) {
	if len(lock.Holders) == 0 || !lock.Holders[0].ByValue { // its guest, if any, comes second
		return admin.Note{}, 0
	}
	h := &lock.Holders[0]
	note := api.HolderView{Owner: h.Value} // h.Owner may be truncated
	if n, ok := admin.NoteOf(&note); ok && n.Operation == admin.NoteByHand {
		return n, h.Token
	}
	return admin.Note{}, 0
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
