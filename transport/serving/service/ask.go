package service

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Ask notifies a lock's holders that it is wanted, without joining its queue. It returns the lock
// as it was just before. The holders that listen have then been asked. The caller must have checked
// the client's right. Ask is safe to retry.
func (s *Service) Ask(ctx context.Context, who *access.Caller, name string) (api.LockView, error) {
	if !api.ValidName(name) {
		return api.LockView{}, fmt.Errorf("%w: %s", backend.ErrInvalid, api.LimitName)
	}
	for {
		lock, err := s.lock(ctx, who, name)
		if err != nil {
			return lock, err
		}
		r, err := s.Agent.Recall(ctx, name)
		switch {
		case err != nil:
			return lock, err
		case r.Status == api.StatusNotHeld:
			lock.Holders = nil
			lock.Holds = 0
		case r.Status != api.StatusOK:
			return lock, backend.ErrorOf(r)
		case lock.Holds == 0: // it was acquired in between
			continue
		}
		atLeast := ""
		if !lock.ListsAllHolders() {
			atLeast = "at least "
		}
		access.SetEffect(ctx, fmt.Sprintf("holders asked: %s%d of %d", atLeast, listeners(&lock), lock.Holds))
		return lock, nil
	}
}

func listeners(lock *api.LockView) (n int) {
	for i := range lock.Holders {
		if lock.Holders[i].Listens {
			n++
		}
	}
	return n
}
