package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/etcd"
)

const featureValues = "lock values"

// A store is a backend as a client of the JSON protocol needs it. It does what the Go client does
// for a backend that lacks a feature, because that protocol has no capabilities.
type store struct {
	backend.Backend
	has    capability.Set
	stop   context.CancelCauseFunc // ends the bridge
	ledger *ledger                 // nil if the backend detects deadlocks

	external externalStore // nil unless the backend is Redis or etcd
}

// An externalStore is a backend that keeps its locks in another service: Redis or etcd.
type externalStore interface {
	Stalled(name string) error
}

// Package redis asserts this for its own Backend. To name that type here would compile go-redis's
// generic instances again.
var _ externalStore = (*etcd.Backend)(nil)

func newStore(b backend.Backend, stop context.CancelCauseFunc) *store {
	s := &store{Backend: b, has: b.Capabilities(), stop: stop}
	s.external, _ = b.(externalStore)
	if !s.has.Deadlocks {
		s.ledger = &ledger{sessions: map[api.SessionID]*account{}}
	}
	return s
}

// Do implements backend.Backend.
func (s *store) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if feature := s.lacks(&c); feature != "" {
		return api.Result{}, unsupported(s.has, feature)
	}
	c.Identity = "" // or all bridges of a directory would share the quota of 127.0.0.1
	if s.ledger != nil && c.Op == api.OpAcquire {
		if cycle := s.ledger.begin(&c); cycle != nil {
			return api.Deadlocked(cycle, api.NoSpec), nil
		}
		c.Detect = false
		if s.has.Fair { // Redis lets a nested reader pass writers
			c.Within = nil
		}
	}
	if s.external != nil {
		c.Salt = 0 // see api.Command.FitsExternalStore
	}
	r, err := s.Backend.Do(ctx, c)
	if err != nil {
		return r, s.classify(err, c.Op == api.OpOpen || c.Op == api.OpAcquire)
	}
	if r.Status == api.StatusLevel && len(c.Specs) > 1 && !s.has.Atomic {
		return api.Result{}, unsupported(s.has, "acquiring names together that do not share a {TAG}")
	}
	if s.ledger != nil {
		s.ledger.record(&c, &r)
	}
	return r, nil
}

// Forgets implements backend.Forgetter.
func (s *store) Forgets() string { return backend.Forgets(s.Backend) }

// lacks names a feature that c needs and the backend lacks, or returns "".
func (s *store) lacks(c *api.Command) string {
	switch {
	case c.Job != nil && !s.has.Jobs:
		return "jobs"
	case c.MinHold != 0 && !s.has.MinHold:
		return "a min hold"
	case c.Op == api.OpStore && !s.has.Values:
		return featureValues
	case (c.Op == api.OpDetach || c.Op == api.OpFinish || c.Resume) && s.external != nil:
		return "handing a lock to another process: use a cluster, or local:// on one host"
	case c.Op == api.OpKeep && !s.has.Recalls:
		return "telling a holder that its lock is wanted"
	}
	for i := range c.Specs {
		if c.Specs[i].Kind == api.KindSemaphore && !s.has.Semaphores {
			return "semaphores in this mode"
		}
	}
	return ""
}

func unsupported(has capability.Set, feature string) error {
	return fmt.Errorf("%w: backend %q does not support %s", backend.ErrUnsupported, has.Backend, feature)
}

// A kindError has the text of one error, and the kind of another.
type kindError struct {
	text string
	kind error
}

func (e *kindError) Error() string { return e.text }
func (e *kindError) Unwrap() error { return e.kind }

// classify gives an error a kind that the protocol has, so that the client sees its text. Only a
// request that mayFail is refused for good: a client would forget the lock of a refused release.
func (s *store) classify(err error, mayFail bool) error {
	if errors.Is(err, backend.ErrClosed) {
		s.stop(err) // as after the directory's deletion. The client starts another bridge.
	}
	switch {
	case isTemporary(err) || !mayFail:
		return &kindError{err.Error(), backend.ErrUnavailable}
	case errors.Is(err, backend.ErrUnsupported):
		return err
	}
	return &kindError{err.Error(), backend.ErrInvalid}
}

// Inspect implements backend.Backend.
func (s *store) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := s.Backend.Inspect(ctx, q)
	if err != nil {
		return v, s.classify(err, true)
	}
	return v, nil
}

// Attach implements backend.Backend.
func (s *store) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	a.Identity = ""
	events, err := s.Backend.Attach(ctx, a)
	if errors.Is(err, backend.ErrSessionGone) || errors.Is(err, backend.ErrBadSecret) {
		return nil, err
	}
	if err != nil {
		return nil, s.classify(err, false)
	}
	passed := make(chan api.Outcome)
	go s.pass(ctx, events, passed)
	return passed, nil
}

// pass forwards a session's events. The service reads them until the channel is closed.
func (s *store) pass(ctx context.Context, events <-chan api.Outcome, to chan<- api.Outcome) {
	defer close(to)
	hasEnded := false
	for o := range events {
		hasEnded = o.Kind == api.OutcomeEnded
		if s.ledger != nil {
			s.checkStalled(s.ledger.recordEvent(&o), &o.Result)
		}
		to <- o
	}
	if !hasEnded && ctx.Err() == nil {
		// The backend has stopped, and the client must not wait for a renewal to learn of that.
		_, why := s.Backend.Inspect(ctx, backend.Query{Limit: 1})
		s.stop(cmp.Or(why, backend.ErrClosed))
	}
}

// checkStalled replaces the timeout of a wait whose lock the store was unable to hand over. There
// might be no holder to which the application could leave its work.
func (s *store) checkStalled(wants []api.LockSpec, r *api.Result) {
	if s.external == nil || r.Status != api.StatusTimeout {
		return
	}
	for i := range wants {
		if why := s.external.Stalled(wants[i].Name); why != nil {
			r.Status = api.StatusLate
			r.SetAdvice("the lock was not acquired, and might be free: " + why.Error())
			return
		}
	}
}
