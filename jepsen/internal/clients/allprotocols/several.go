package main

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

// The ways in this file hold additional locks, or a different lock than the requested one.

// An aside is an additional lock that a client holds during an attempt.
type aside struct {
	grant       *lockapi.Grant
	asked, from int64
	shared      bool
	converted   bool
}

// recordAside records the local lease of an aside, which extends to now if valid is set.
func (c *client) recordAside(a *aside, valid bool) {
	now := history.HostClock()
	t := history.Attempt{
		Hold: history.Hold{Client: c.number, Name: a.grant.Name, Token: uint64(a.grant.Token), From: a.from, To: a.from},
		By:   c.way.name, Requested: a.asked, Left: now, Shared: a.shared, Converted: a.converted,
	}
	if valid {
		t.To = now
	}
	c.recordAttempt(t)
}

// releaseAside records and releases an aside.
func (c *client) releaseAside(ctx context.Context, a *aside) {
	c.recordAside(a, a.grant.Valid())
	_ = a.grant.Release(ctx)
}

// moment simulates a brief read before or after a write.
func (c *client) moment(ctx context.Context) {
	wait.For(ctx, nil, time.Duration(c.rng.Int64N(int64(20*time.Millisecond))))
}

// upgraded reads and then writes, with no other writer in between. If two readers try to upgrade,
// one gets an error and releases.
func upgraded(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	reads := &aside{asked: history.HostClock(), shared: true}
	if reads.grant, err = client.RWMutex(name).RAcquire(ctx); err != nil {
		return nil, err
	}
	reads.from = history.HostClock()
	c.moment(ctx)
	waiting, done := context.WithTimeout(ctx, time.Duration(c.rng.Int64N(int64(ttl))))
	defer done()
	asked := c.request(name)
	c.current.Converted = true
	writes, err := reads.grant.Upgrade(waiting)
	if err != nil {
		c.releaseAside(ctx, reads)
		return nil, err
	}
	c.recordAside(reads, true)
	return &hold{token: uint64(writes.Token), valid: writes.Valid, release: func(ctx context.Context) {
		again, err := writes.Downgrade(ctx)
		if err != nil {
			return
		}
		after := &aside{grant: again, asked: asked, from: history.HostClock(), shared: true, converted: true}
		c.moment(ctx)
		c.releaseAside(ctx, after)
	}}, nil
}

// anyOf acquires whichever of two locks is free first.
func anyOf(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	other := c.names[c.rng.IntN(len(c.names))]
	if other == name {
		return c.acquire(ctx, client, name)
	}
	grant, err := client.All(lockapi.Exclusive(name), lockapi.Exclusive(other)).WithNeed(1).Acquire(ctx)
	if err != nil {
		return nil, err
	}
	return &hold{
		name: grant.Name, token: uint64(grant.Token), valid: grant.Valid,
		release: func(ctx context.Context) { _ = grant.Release(ctx) },
	}, nil
}

// nested holds one lock while it waits for another. Two such clients can deadlock, in which case
// one gets an error and releases.
func nested(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	first := c.names[c.rng.IntN(len(c.names))]
	if first == name {
		return c.acquire(ctx, client, name)
	}
	outer := &aside{asked: c.request(first)}
	if outer.grant, err = client.Mutex(first).Acquire(ctx); err != nil {
		return nil, err
	}
	outer.from = history.HostClock()
	waiting, done := outer.grant.Context(context.Background())
	defer done()
	defer context.AfterFunc(ctx, done)()
	c.request(name)
	inner, err := client.Mutex(name).Acquire(waiting)
	if err != nil {
		c.releaseAside(ctx, outer)
		return nil, err
	}
	return &hold{token: uint64(inner.Token), valid: inner.Valid, release: func(ctx context.Context) {
		_ = inner.Release(ctx)
		c.releaseAside(ctx, outer)
	}}, nil
}
