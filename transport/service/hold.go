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
	// holdByHand and freeAnother are, in the table of rights, what Hold does, and Free to the lock of another person.
	holdByHand  = "/lockd.v1.Operator/Hold"
	freeAnother = "/lockd.v1.Operator/Free of another"

	// claimTime is how long a node may take from getting a lock for a person to writing the note,
	// which is two entries of the log. If the node fails while it waits, it may still get the lock,
	// and nobody has it for so long.
	claimTime = 5 * time.Second
	// noteTextMax is for a line in a list.
	noteTextMax = 1024
	// personSizeMax is for the name of a person, which is a part of the owner while he waits.
	personSizeMax = fsm.OwnerSizeMax - 32
)

// Hold holds a lock for a person, without a session. The lock is a key with a note, like those of
// Terraform. If held is false, somebody else has it, or others wait for it. lock is how it is
// afterwards. It can be repeated: the present holder only changes the note, and when the hold ends.
func (s *Service) Hold(ctx context.Context, who *access.Caller, h admin.Hold) (held bool, lock fsm.LockView, err error) {
	by, err := noteOf(who, h.By)
	if err == nil && (!fsm.ValidText(h.Why, noteTextMax) || !fsm.ValidName(h.Name)) {
		err = fmt.Errorf("%w: a name has 1 to %d bytes, and a reason at most %d", backend.ErrInvalid, fsm.NameSizeMax, noteTextMax)
	}
	nobody := agent.Beneficiary{Identity: who.IdentityOrAddress(), Proof: backend.NewNonce().Lo}
	for end := time.Now().Add(h.Wait); err == nil; {
		expires := s.Expiry(ctx) // of a change: its sender may have given up, and have sent another one
		if lock, err = s.lock(ctx, who, h.Name); err != nil {
			break
		}
		next, write, claimed := by, fsm.Write{Name: h.Name, Kind: fsm.WritePut, TTL: h.Life}, fsm.Result{}
		if has, token := byHand(&lock); token != 0 && has.SamePerson(&by) && who.Owns(lock.Holders[0].Identity) {
			if write.Token, next = token, has; h.Why != "" && h.Why != has.Info {
				next.Info, next.Before = h.Why, has.Before+time.Duration(lock.Holders[0].Held)
			}
		} else {
			if claimed, err = s.claim(ctx, nobody, h.Name, by.Who, max(0, time.Until(end))); err != nil {
				break
			}
			expires = 0 // the claim ends soon enough
			if write.Token, next.Info, write.TTL = claimed.Token, h.Why, max(0, h.Life); write.Token == 0 {
				lock, err = s.lock(ctx, who, h.Name)
				return false, lock, err
			}
		}
		write.Value = next.String()
		var r fsm.Result
		if r, err = s.Agent.Write(ctx, who.IdentityOrAddress(), []fsm.Write{write}, expires); err == nil && r.Status == fsm.StatusOK {
			lock, err = s.lock(ctx, who, h.Name)
			return true, lock, err
		}
		if err == nil && r.Status != fsm.StatusBusy { // else the lock was freed meanwhile, or changed
			err = backend.ErrorOf(r)
		}
		if err != nil && claimed.Grant != 0 && !errors.Is(err, backend.ErrUnknown) {
			_, _ = s.Agent.Release(ctx, nobody, h.Name, claimed.Grant) // if that fails, it ends by itself
		}
	}
	return false, lock, err
}

// claim gets a lock for a moment, in the queue, where others see who waits. The token is 0 if somebody else has it.
func (s *Service) claim(ctx context.Context, to agent.Beneficiary, name, who string, wait time.Duration) (fsm.Result, error) {
	wants := []fsm.LockSpec{backend.Exclusive(name)}
	owner := fmt.Sprintf("%s, by hand ~%x", who, uint32(backend.NewNonce().Lo)) // the same owner would get it twice
	r, err := s.Agent.Acquire(ctx, agent.Request{
		For: to, Specs: wants, Owner: owner, Wait: wait, MaxHold: claimTime, Expires: s.Expiry(ctx),
	})
	switch {
	case errors.Is(err, backend.ErrNotAcquired), err == nil && (r.Status == fsm.StatusBusy || r.Status == fsm.StatusTimeout):
		return fsm.Result{}, nil
	case err == nil:
		err = backend.Refusal(wants, r)
	}
	return r, err
}

// Free frees a lock that a person has by Hold. lock is as it was before. If freed is false, nothing
// was changed: nobody has it, or somebody else. The next holder is never meant, even if the request
// comes late.
func (s *Service) Free(ctx context.Context, who *access.Caller, f admin.Free) (freed bool, lock fsm.LockView, err error) {
	by, err := noteOf(who, f.By)
	forced := false
	for expires := s.Expiry(ctx); err == nil; {
		if lock, err = s.lock(ctx, who, f.Name); err != nil {
			break
		}
		has, token := byHand(&lock)
		own := token != 0 && who.Owns(lock.Holders[0].Identity)
		if !own {
			if err := who.Check(holdByHand, f.Name); err != nil { // to know more of the lock
				return false, fsm.LockView{Name: f.Name}, err
			}
		}
		switch meant := has.SamePerson(&by) && (own || forced); {
		case token == 0, !meant && !f.Force:
			return false, lock, nil
		case !meant:
			if !own { // else it has another name
				if err := who.Check(freeAnother, f.Name); err != nil {
					return false, lock, err
				}
			}
			by, f.Force, forced = has, false, true // the next holder is not meant
		}
		var r fsm.Result
		r, err = s.Agent.Write(ctx, who.IdentityOrAddress(), []fsm.Write{{Name: f.Name, Token: token, Kind: fsm.WriteDelete}}, expires)
		switch {
		case err != nil:
		case r.Status == fsm.StatusOK:
			return true, lock, nil
		case r.Status != fsm.StatusBusy: // else it was changed meanwhile
			err = backend.ErrorOf(r)
		}
	}
	return false, lock, err
}

// noteOf is the note of a person.
func noteOf(who *access.Caller, p admin.Person) (admin.Note, error) {
	n := admin.Note{Operation: admin.NoteByHand, Created: time.Now().UTC().Truncate(time.Second)}
	if who.HasPolicy() {
		n.Identity = who.Identity()
	}
	if n.Who = cmp.Or(p.As, n.Identity, p.User); n.Who == "" || !fsm.ValidText(n.Who, personSizeMax) {
		return n, fmt.Errorf("%w: who holds the lock must have a name of at most %d bytes", backend.ErrInvalid, personSizeMax)
	}
	return n, nil
}

// byHand returns the note of a lock that a person holds, and its token, which is 0 otherwise.
func byHand(lock *fsm.LockView) (admin.Note, fsm.Token) {
	if len(lock.Holders) != 1 || !lock.Holders[0].ByValue {
		return admin.Note{}, 0
	}
	h := &lock.Holders[0]
	note := fsm.HolderView{Owner: h.Value} // h.Owner may be shortened
	if n, ok := admin.NoteOf(&note); ok && n.Operation == admin.NoteByHand {
		return n, h.Token
	}
	return admin.Note{}, 0
}

// lock is a lock, without the names of others that the client may not read.
func (s *Service) lock(ctx context.Context, who *access.Caller, name string) (fsm.LockView, error) {
	view, err := s.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(view.Locks) == 0 {
		return fsm.LockView{Name: name}, err
	}
	who.RedactLocks(view.Locks)
	return view.Locks[0], nil
}
