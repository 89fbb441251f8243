package lockapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Store stores a value with the lock, in place of the last one: the latest checkpoint of a job, or the address of a leader. Client.Load
// reads it. It outlives the grant, so that the next holder finds it; an empty one removes it. It has at most 4 KiB of any bytes, and is no place for
// secrets: whoever may read the lock can read it. If the grant has several names, it is the value of the first; Client.Store has the others.
//
// Only the holder of an exclusive lock can store, while he holds it: a late Store never replaces what a later holder has stored. So the value
// tells what the last holder has done, also if he has crashed.
//
// The error is ErrLost or ErrNotHeld if the grant has ended, ErrConflict if it is not exclusive, ErrLimit if the values of all locks are too many, and
// ErrUnsupported if the backend has no values (Capabilities.Values). If it is ErrUnknown, too, the value may be stored or not: that before it, or
// this one, is there. Values are stored in the order of the calls, also then.
func (g *Grant) Store(ctx context.Context, value string) error {
	return wrapError("store the value of", g.Name, g.store(ctx, value))
}

func (g *Grant) store(ctx context.Context, value string) error {
	s := g.session
	if gone := g.gone(); gone != nil {
		return gone
	}
	if g.want.Mode != fsm.Exclusive {
		return errNotExclusive
	}
	r, sent, err := s.store(ctx, g.Name, value, g.Chain()[len(g.within):])
	if err == nil && r.Status == fsm.StatusOK {
		return nil
	}
	if err == nil && r.Status == fsm.StatusNotHeld {
		s.mu.Lock()
		if g.cause == nil {
			s.finish(g, fmt.Errorf("%w: the service no longer has the grant", ErrLost))
		}
		s.unlock()
	}
	if gone := g.gone(); gone != nil {
		err = gone
	}
	return storeError(r, sent, err)
}

// Store stores the value of a lock that is held by a grant within which ctx is: Grant.Context, or Within for what another process holds. See
// Grant.Store. The error is ErrNotHeld if there is no such grant, or it has ended.
func (c *Client) Store(ctx context.Context, name, value string) error {
	within, _ := ctx.Value(withinKey{}).([]fsm.GrantRef)
	s, err := c.session(ctx)
	var r fsm.Result
	var sent bool
	if err == nil {
		r, sent, err = s.store(ctx, name, value, within)
	}
	return wrapError("store the value of", name, storeError(r, sent, err))
}

// Load returns the value that was last stored with a lock, whoever holds that now: see Grant.Store. It is empty if there is none. Every Store that
// has returned before is taken into account. The errors are those of Inspect, ErrInvalid and ErrUnsupported.
func (c *Client) Load(ctx context.Context, name string) (fsm.Stored, error) {
	if err := c.checkValue(name, ""); err != nil {
		return fsm.Stored{}, wrapError("load the value of", name, err)
	}
	v, err := c.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(v.Locks) == 0 {
		return fsm.Stored{}, err
	}
	return v.Locks[0].Stored, nil
}

// errNotExclusive is for holders who cannot store.
var errNotExclusive = fmt.Errorf("%w: only who holds a lock exclusively can store its value", ErrConflict)

func (c *Client) checkValue(name, value string) error {
	if err := checkName(name); err != nil {
		return err
	}
	switch here := &c.capabilities; {
	case !here.Values:
		return fmt.Errorf("%w: the backend %q has no values of locks", ErrUnsupported, here.Backend)
	case len(value) > fsm.StoredSizeMax:
		return fmt.Errorf("%w: the value has %d bytes (%s)", ErrInvalid, len(value), fsm.LimitStored)
	}
	return nil
}

// store sends one value after the other. sent: it may have taken effect, also if there is an error.
func (s *session) store(ctx context.Context, name, value string, within []fsm.GrantRef) (r fsm.Result, sent bool, err error) {
	if err := s.client.checkValue(name, value); err != nil {
		return r, false, err
	}
	over, err := s.storeTurn(ctx, name)
	if err != nil {
		return r, false, err
	}
	c := fsm.Command{Op: fsm.OpStore, Specs: []fsm.LockSpec{{Name: name}}, Body: value, Within: within}
	return s.command(ctx, &c, ordinary, over)
}

// storeTurn waits until no earlier value of the lock is under way. One whose outcome is unknown could otherwise take effect after the next, and bring
// back the past. over ends the turn.
func (s *session) storeTurn(ctx context.Context, name string) (over func(), err error) {
	for {
		s.mu.Lock()
		before := s.storing[name]
		if before == nil {
			done := make(chan struct{})
			s.storing[name] = done
			s.unlock()
			return func() {
				s.mu.Lock()
				delete(s.storing, name)
				s.unlock()
				close(done)
			}, nil
		}
		s.unlock()
		select {
		case <-before:
		case <-ctx.Done():
			return nil, unsentError(ctx, ctx.Err())
		}
	}
}

// storeError is the error of an OpStore with this answer, or without one. sent: it may have taken effect.
func storeError(r fsm.Result, sent bool, err error) error {
	switch {
	case err != nil && sent && !errors.Is(err, ErrUnknown):
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	case err != nil:
		return err
	case r.Status == fsm.StatusModeConflict, r.Status == fsm.StatusKindConflict:
		return errNotExclusive
	}
	return backend.ErrorOf(r)
}
