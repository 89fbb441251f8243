package operator

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// Lock returns a lock's state. It retries until a node with a leader responds, or ctx ends.
func (c *Client) Lock(ctx context.Context, name string) (jsondoc.Lock, error) {
	var last error
	for n := 0; ; n++ {
		lock, err := call[jsondoc.Lock](ctx, c, "inspect", request{path: lockPath(name, "")})
		switch {
		case !isTransient(err):
			return lock, err
		case !errors.Is(err, backend.ErrUnknown):
			last = err
		case last == nil: // a read has no outcome
			last = fmt.Errorf("inspect: %w: the node did not respond", backend.ErrUnavailable)
		}
		if !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return lock, last
		}
	}
}

// isTransient reports whether a request reached a node, and might succeed later or at another.
func isTransient(err error) bool {
	_, responded := errors.AsType[*nodeError](err)
	return errors.Is(err, backend.ErrUnknown) ||
		responded && errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrOverloaded)
}

// Hold acquires a lock manually, without a session. held is false if another client holds the lock
// or is waiting for it. lock is its state afterwards.
//
// If the connection breaks, Hold retries, possibly at the back of the queue. After ErrUnknown the
// caller might hold the lock, or get it later: call Hold again with the same key. After any other
// failure, no attempt will get it.
func (c *Client) Hold(ctx context.Context, h admin.HoldRequest) (held bool, lock jsondoc.Lock, err error) {
	if h.Request == 0 {
		h.Request = backend.NewNonce().Lo
	}
	body := jsondoc.HoldRequest{Person: jsondoc.Person(h.By), Why: h.Why}
	if h.Life != api.KeepTTL {
		body.MaxHoldMS = new(millis(time.Duration(h.Life)))
	}
	uncertain := false // an attempt might have taken effect, or still be waiting
	waitEnds := time.Now().Add(h.Wait)
	for failures := 0; ; failures++ {
		body.WaitMS = millis(max(0, time.Until(waitEnds)))
		q := post(lockPath(h.Name, "/hold"), body)
		q.header.Set("Idempotency-Key", strconv.FormatUint(h.Request, 16))
		held, lock, err = unlessRefused(call[jsondoc.Lock](ctx, c, "hold "+h.Name, q))
		if err == nil { // a refusal ends the earlier attempts too
			return held, lock, nil
		}
		// While an attempt is uncertain, it is worth waiting even for an unreachable cluster.
		retry := isTransient(err) || uncertain && errors.As(err, new(*remote.UnreachedError))
		uncertain = uncertain || errors.Is(err, backend.ErrUnknown)
		if retry && wait.For(ctx, nil, backend.PauseAfter(err, failures)) {
			continue
		}
		if uncertain && !errors.Is(err, backend.ErrUnknown) {
			err = fmt.Errorf("%w: the retry failed: %s", backend.ErrUnknown, err.Error())
		}
		return false, lock, err
	}
}

// Free releases a lock acquired with Hold. If freed is false, nothing changed: the lock is not held
// manually, or another person holds it. lock is its state beforehand. Free never affects the next
// holder. After ErrUnknown, inspect the lock.
func (c *Client) Free(ctx context.Context, f admin.Free) (freed bool, lock jsondoc.Lock, err error) {
	q := post(lockPath(f.Name, "/free"), jsondoc.FreeRequest{Person: jsondoc.Person(f.By), Force: f.Force})
	return unlessRefused(call[jsondoc.Lock](ctx, c, "free "+f.Name, q))
}

// unlessRefused reports whether a request succeeded. A refusal that describes the lock is a result,
// not an error.
func unlessRefused(lock jsondoc.Lock, err error) (bool, jsondoc.Lock, error) {
	if refusal, is := errors.AsType[*nodeError](err); is && refusal.Lock != nil {
		return false, *refusal.Lock, nil
	}
	return err == nil, lock, err
}

// Ask notifies a lock's holders that it is wanted, without joining its queue. It returns them as
// they were just before. Ask is safe to retry, because no grant is notified twice.
func (c *Client) Ask(ctx context.Context, name string) (jsondoc.Asked, error) {
	return call[jsondoc.Asked](ctx, c, "ask "+name, post(lockPath(name, "/ask"), struct{}{}))
}
