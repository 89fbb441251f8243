package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A prober is a client library with background releases.
type prober interface {
	// try returns nil and no error if the lock is held.
	try(ctx context.Context, name string) (*probeGrant, error)
	isHeld(ctx context.Context, name string) (bool, error)
}

// A probeGrant is a grant of a prober. release reports whether it was valid until then.
type probeGrant struct {
	release func(ctx context.Context) bool
}

// probe checks that a client does not see its own pending release. It releases a lock that has
// never been used before, and immediately tries or reads it.
//
// If the session ends meanwhile, the client cannot know whether the lock is free yet. So a probe
// counts only if a witness, another grant of that session, has been valid throughout.
func (c *client) probe(ctx context.Context, p prober, by string) {
	from := history.HostClock()
	name := fmt.Sprintf("probe %d at %d", c.number, from)
	witness, _ := p.try(ctx, name+", witness") // faults explain errors
	if witness == nil {
		return
	}
	what, held, err := c.lookAfterRelease(ctx, p, name)
	if !witness.release(ctx) || err != nil {
		return
	}
	if held {
		c.record(history.Event{
			What: what + " finds it held", Name: name, By: by, Kind: history.OwnReleaseSeen,
			From: from, To: history.HostClock(),
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trace.Probes == nil {
		c.trace.Probes = make(map[string]int)
	}
	c.trace.Probes[by]++
}

// lookAfterRelease acquires and releases a lock, and reports whether the next call finds it held.
func (c *client) lookAfterRelease(ctx context.Context, p prober, name string) (what string, held bool, err error) {
	g, err := p.try(ctx, name)
	if g == nil || !g.release(ctx) {
		return "", false, errors.Join(err, errors.New("the lock was not released"))
	}
	if c.rng.IntN(2) == 0 {
		held, err = p.isHeld(ctx, name)
		return "a read", held, err
	}
	if g, err = p.try(ctx, name); g != nil {
		g.release(ctx)
	}
	return "a try", g == nil, err
}

type goProber struct{ client *lockapi.Client }

func (p goProber) try(ctx context.Context, name string) (*probeGrant, error) {
	g, err := p.client.Mutex(name).TryAcquire(ctx)
	switch {
	case errors.Is(err, lockapi.ErrNotAcquired):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &probeGrant{func(ctx context.Context) bool { return g.Release(ctx) == nil }}, nil
}

func (p goProber) isHeld(ctx context.Context, name string) (bool, error) {
	info, err := p.client.Inspect(ctx, name)
	return info.HolderCount > 0, err
}

func (p *process) try(ctx context.Context, name string) (*probeGrant, error) {
	g, err := p.program.Acquire(ctx, clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}})
	p.expect(err)
	if g == nil {
		return nil, err
	}
	return &probeGrant{func(ctx context.Context) bool {
		valid, err := g.Release(ctx)
		p.expect(err)
		return valid
	}}, nil
}

func (p *process) isHeld(ctx context.Context, name string) (bool, error) {
	held, err := p.program.Inspect(ctx, name)
	p.expect(err)
	return held, err
}
