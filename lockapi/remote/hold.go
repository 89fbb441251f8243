package remote

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Hold acquires a lock manually, without a session. held is false if another client holds the lock
// or is waiting for it. lock is its state afterwards.
//
// If the connection breaks, Hold retries, possibly at the back of the queue. After ErrUnknown the
// caller might hold the lock, or get it later: call Hold again with the same key. After any other
// failure, no attempt will get it.
func (b *Backend) Hold(ctx context.Context, h admin.Hold) (held bool, lock api.LockView, err error) {
	if h.Request == 0 {
		h.Request = backend.NewNonce().Lo
	}
	for end, n := time.Now().Add(h.Wait), 0; ; n++ {
		err = b.operate(ctx, "hold "+h.Name, func(node lockdv1.OperatorClient) error {
			r, err := node.Hold(ctx, &lockdv1.HoldRequest{
				Name: h.Name, By: personMessage(h.By), Why: h.Why, LifeNanos: int64(h.Life),
				WaitNanos: int64(max(0, time.Until(end))), Recursive: h.Recursive, Request: h.Request,
			})
			held, lock = r.GetHeld(), wire.LockOf(r.GetLock())
			return err
		})
		if n > 0 && err != nil && !errors.Is(err, backend.ErrUnknown) { // only a refusal ends the earlier attempts
			return false, lock, fmt.Errorf("%w: the retry failed: %w", backend.ErrUnknown, err)
		}
		if !errors.Is(err, backend.ErrUnknown) || !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return held, lock, err
		}
	}
}

// Free releases a lock acquired with Hold. If freed is false, nothing changed: the lock is not held
// manually, or another person holds it. lock is its state beforehand. Free never affects the next
// holder. After ErrUnknown, inspect the lock.
func (b *Backend) Free(ctx context.Context, f admin.Free) (freed bool, lock api.LockView, err error) {
	err = b.operate(ctx, "free "+f.Name, func(node lockdv1.OperatorClient) error {
		r, err := node.Free(ctx, &lockdv1.FreeRequest{Name: f.Name, By: personMessage(f.By), Force: f.Force})
		freed, lock = r.GetFreed(), wire.LockOf(r.GetLock())
		return err
	})
	return freed, lock, err
}

// Ask notifies a lock's holders that it is wanted, without joining its queue. It returns the lock
// as it was just before: the holders with Listens were asked, and the others cannot be. Ask is safe
// to retry, because no grant is notified twice.
func (b *Backend) Ask(ctx context.Context, name string) (lock api.LockView, err error) {
	err = b.operate(ctx, "ask "+name, func(node lockdv1.OperatorClient) error {
		r, err := node.Ask(ctx, &lockdv1.AskRequest{Name: name})
		lock = wire.LockOf(r.GetLock())
		return err
	})
	return lock, err
}

func personMessage(p admin.Person) *lockdv1.Person {
	return &lockdv1.Person{As: p.As, User: p.User, Key: p.Key}
}
