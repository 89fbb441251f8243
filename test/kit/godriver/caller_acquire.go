package main

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/manager"
)

// acquire returns when a plain acquire has its result, or when the work of another form has ended.
func (c *caller) acquire(ctx context.Context, s step) error {
	if s.Uncanceled {
		ctx = context.WithoutCancel(ctx)
	}
	waiting, tries := ctx, s.TimeoutMillis != nil && *s.TimeoutMillis == 0
	if timeout := optional(s.TimeoutMillis); timeout != 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	switch {
	case s.Form == "manager":
		return c.acquireNames(waiting, s, tries)
	case s.Locks[0].Mode == "leader":
		return c.campaign(ctx, s)
	}
	lock := c.handleOf(s)
	if tries {
		lock.acquire = lock.try
	}
	g, err := lock.acquire(waiting)
	if err != nil {
		return err
	}
	h := &held{g, checkOf(g.Valid, g.Err), g.Done, g.Release, g.Store, g.TokenOf}
	switch s.Form {
	case "function":
		return g.Do(ctx, func(work context.Context, _ lockapi.Token) error { return c.work(work, s, h) })
	case "passed":
		work, cancel := g.Context(ctx)
		defer cancel()
		return errors.Join(c.work(work, s, h), g.Release(context.Background()))
	}
	c.held.Store(s.Hold, h)
	return nil
}

// work responds to an acquire, and performs the next steps under its context.
func (c *caller) work(ctx context.Context, s step, h *held) error {
	h.done = ctx.Done
	c.held.Store(s.Hold, h)
	c.reply(response{}, nil)
	return c.serve(ctx, s.Hold)
}

func (c *caller) acquireNames(ctx context.Context, s step, tries bool) error {
	var names []string
	for _, spec := range specsOf(s.Locks) {
		_ = c.manager.Register(spec.Name, manager.Service{Client: c.client}, spec) // unless an earlier step has
		names = append(names, spec.Name)
	}
	acquire := c.manager.AcquireAll
	if tries {
		acquire = c.manager.TryAcquireAll
	}
	h, err := acquire(ctx, names...)
	if err == nil {
		tokenOf := func(name string) lockapi.Token { return h.Grant(name).Token }
		first := h.Grant(names[0])
		c.held.Store(s.Hold, &held{first, checkOf(h.Valid, h.Err), h.Done, h.Release, first.Store, tokenOf})
	}
	return err
}

func (c *caller) campaign(ctx context.Context, s step) error {
	candidate := election.New(c.client, s.Locks[0].Name, s.Caller)
	if s.Form == "function" {
		return lead(ctx, candidate, func(term context.Context, _ lockapi.Token) error {
			return c.work(term, s, &held{check: func() error { return context.Cause(term) }})
		})
	}
	l, err := candidate.Campaign(ctx)
	if err == nil {
		c.held.Store(s.Hold, &held{nil, checkOf(l.Valid, l.Err), l.Done, l.Resign, l.Store, nil})
	}
	return err
}

// A handle has the methods of the type that a program would use for a step's locks.
type handle struct {
	acquire, try func(context.Context) (*lockapi.Grant, error)
	isLocked     func(context.Context) (bool, error)
}

func (c *caller) handleOf(s step) handle {
	l, owner := s.Locks[0], ""
	if l.Mode == "reentrant" {
		owner = s.Caller
	}
	switch {
	case len(s.Locks) > 1:
		all := withOptions(c.client.All(specsOf(s.Locks)...).WithReentrantOwner(owner), s)
		return handle{all.Acquire, all.TryAcquire, nil}
	case l.Mode == "read":
		m := withOptions(c.client.RWMutex(l.Name), s)
		return handle{m.RAcquire, m.TryRAcquire, m.IsLocked}
	case l.Mode == "write":
		m := withOptions(c.client.RWMutex(l.Name), s)
		return handle{m.Acquire, m.TryAcquire, m.IsLocked}
	case l.Mode == "permits":
		m := withOptions(c.client.Semaphore(l.Name, l.Limit), s)
		return handle{
			func(ctx context.Context) (*lockapi.Grant, error) { return m.Acquire(ctx, l.Permits) },
			func(ctx context.Context) (*lockapi.Grant, error) { return m.TryAcquire(ctx, l.Permits) },
			m.IsLocked,
		}
	}
	m := withOptions(c.client.Mutex(l.Name).WithReentrantOwner(owner), s)
	return handle{m.Acquire, m.TryAcquire, m.IsLocked}
}

type configurable[L any] interface {
	WithMaxHold(time.Duration) L
	WithMinHold(time.Duration) L
	WithNote(who, why string) L
}

func withOptions[L configurable[L]](lock L, s step) L {
	if s.Who != "" {
		lock = lock.WithNote(s.Who, "")
	}
	return lock.WithMaxHold(optional(s.MaxHoldMillis)).WithMinHold(optional(s.MinHoldMillis))
}

func optional(n *int64) time.Duration {
	if n == nil {
		return 0
	}
	return millis(*n)
}
