package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Durability says whether a stored value may be lost.
type Durability uint8

const (
	_         Durability = iota
	Durable              // a backend.Forgetter refuses it
	Ephemeral            // it may be lost
)

// Store stores the value of the grant's only lock.
func (g *Grant) Store(ctx context.Context, value string, d Durability) error {
	s := g.session
	if len(g.rest) > 0 {
		return fmt.Errorf("%w: the grant has several locks: name one with Client.StoreWithin", backend.ErrInvalid)
	}
	if gone := g.endedError(); gone != nil {
		return gone
	}
	if g.spec.Mode != api.Exclusive {
		return errNotExclusive
	}
	r, sent, err := s.store(ctx, g.spec.Name, value, d, []api.GrantRef{g.ref()})
	if err == nil && r.Status == api.StatusOK {
		return nil
	}
	if err == nil && r.Status == api.StatusNotHeld {
		s.mu.Lock()
		if s.detachOf(g) == nil { // which might have ended it
			s.lose(g, errGone)
		}
		s.unlock()
	}
	if gone := g.endedError(); gone != nil {
		err = gone
	}
	return storeError(r, sent, err)
}

// Store stores the value of a lock that is held by a grant in which ctx is nested.
func (c *Client) Store(ctx context.Context, name, value string, d Durability) error {
	enclosing := chainOf(ctx).open()
	if lost := enclosing.lossOf(name); lost != nil {
		return lost
	}
	within := c.chainOf(ctx).refs(nil)
	s, err := c.Session(ctx)
	var r api.Result
	var sent bool
	if err == nil {
		r, sent, err = s.store(ctx, name, value, d, within)
	}
	if err != nil || r.Status != api.StatusOK {
		err = cmp.Or(enclosing.lossOf(name), err)
	}
	return storeError(r, sent, err)
}

// lossOf returns an error if a grant of this name is lost. c must be a result of open.
func (c chain) lossOf(name string) error {
	hasName := func(spec api.LockSpec) bool { return spec.Name == name }
	for _, l := range c {
		if err := l.cause(); errors.Is(err, backend.ErrLost) && slices.ContainsFunc(l.grant.specs(), hasName) {
			return err
		}
	}
	return nil
}

var errNotExclusive = fmt.Errorf("%w: only the exclusive holder can store a lock's value", backend.ErrConflict)

// CheckValue checks that the backend can store value under name.
func (c *Client) CheckValue(name, value string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	switch {
	case !c.capabilities.Values:
		return c.unsupported("lock values")
	case len(value) > api.StoredSizeMax:
		return fmt.Errorf("%w: the value has %d bytes (%s)", backend.ErrInvalid, len(value), api.LimitStored)
	}
	return nil
}

// store sends the values for one name in order. sent reports whether the value might have been
// stored despite an error.
func (s *Session) store(
	ctx context.Context, name, value string, d Durability, within []api.GrantRef,
) (r api.Result, sent bool, err error) {
	if err := s.client.CheckValue(name, value); err != nil {
		return r, false, err
	}
	if d != Ephemeral {
		if err := backend.CheckKept(s.backend, value, "StoreEphemeral (lockd value --ephemeral)"); err != nil {
			return r, false, err
		}
	}
	over, err := s.awaitEarlierStore(ctx, name)
	if err != nil {
		return r, false, err
	}
	c := api.Command{Op: api.OpStore, Specs: []api.LockSpec{{Name: name}}, Body: value, Within: within}
	return s.command(ctx, &c, Ordinary, retryUnavailable, over)
}

// awaitEarlierStore waits until no earlier value for the lock is in flight. Otherwise a Store whose
// outcome is unknown could take effect after the next one and restore an old value. Call over to
// let the next Store proceed.
func (s *Session) awaitEarlierStore(ctx context.Context, name string) (over func(), err error) {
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

// storeError returns the error of an OpStore, given its response or its failure. sent reports
// whether it might have taken effect.
func storeError(r api.Result, sent bool, err error) error {
	switch {
	case err != nil && sent && !errors.Is(err, backend.ErrUnknown):
		return fmt.Errorf("%w: %w", backend.ErrUnknown, err)
	case err != nil:
		return err
	case r.Status == api.StatusModeConflict, r.Status == api.StatusKindConflict:
		return errNotExclusive
	}
	return backend.ErrorOf(r)
}
