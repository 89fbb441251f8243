package service

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Free releases a lock acquired with Hold. lock is its state beforehand. If freed is false, nothing
// changed: the lock is free or has another holder. Free never affects the next holder, even if the
// request is delayed.
//
// An operator forces Ann's hold free. Between the read and the delete, the hold changes, so the
// delete, which names a token, fails. If Ann has only updated her hold, Free tries again. If Bob
// holds the lock by now, Free leaves it alone: Force applies to the first holder only.
func (s *Service) Free(
	ctx context.Context, who *access.Caller, f admin.Free,
) (freed bool, lock api.LockView, err error) {
	target, err := noteOf(who, f.By) // whose hold to free
	if err != nil {
		return false, lock, err
	}
	forced := false // Force has been used up to choose the target
	expires := s.Expiry(ctx)
	for {
		if lock, err = s.lock(ctx, who, f.Name); err != nil {
			return false, lock, err
		}
		holder, token := manualHold(&lock)
		sameIdentity := token != 0 && who.Owns(lock.Holders[0].Identity)
		if !sameIdentity {
			if err := checkMaySeeHolder(who, &f); err != nil {
				return false, api.LockView{Name: f.Name}, err
			}
		}
		isTarget := holder.SameHolder(&target) && (sameIdentity || forced)
		if token == 0 || !isTarget && !f.Force {
			return false, lock, nil
		}
		if !isTarget {
			if !sameIdentity { // an identity needs no further right if it has only lost its key
				if err := who.Check(freeAnother, f.Name); err != nil {
					return false, lock, err
				}
			}
			target = holder
			f.Force = false
			forced = true
		}
		if freed, err = s.deleteHold(ctx, who, f.Name, token, expires); freed || err != nil {
			return freed, lock, err
		}
	}
}

// checkMaySeeHolder checks the right to the details of a lock that the caller does not hold.
func checkMaySeeHolder(who *access.Caller, f *admin.Free) error {
	if f.Force && !who.MayDo(holdByHand, f.Name) {
		return who.Check(freeAnother, f.Name) // so that the error names all the rights that are missing
	}
	return who.Check(holdByHand, f.Name)
}

// deleteHold deletes the manual hold with this token. It returns false if the hold has changed.
func (s *Service) deleteHold(
	ctx context.Context, who *access.Caller, name string, token api.Token, expires api.Instant,
) (deleted bool, err error) {
	writes := []api.Write{{Name: name, Token: token, Kind: api.WriteDelete}}
	r, err := s.Agent.Write(ctx, who.IdentityOrAddress(), writes, expires)
	if err != nil || r.Status == api.StatusBusy {
		return false, err
	}
	return r.Status == api.StatusOK, backend.ErrorOf(r)
}
