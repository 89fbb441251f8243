package main

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A linkedBackend is a backend behind a link. A TCP relay would not do, because the Go client
// learns the nodes' own addresses.
type linkedBackend struct {
	backend.Backend
	link link
}

func (b *linkedBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	b.link.admit(false)
	defer b.link.admit(false)
	return b.Backend.Do(ctx, c)
}

func (b *linkedBackend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	b.link.admit(false)
	events, err := b.Backend.Attach(ctx, a)
	if err != nil {
		return nil, err
	}
	delayed := make(chan api.Outcome)
	go func() {
		defer close(delayed)
		defer b.link.admit(false)
		for e := range events {
			b.link.admit(false)
			select {
			case delayed <- e:
			case <-ctx.Done():
			}
		}
	}()
	return delayed, nil
}

// A linkedClient is the state of the way partitioned.
type linkedClient struct {
	*lockapi.Client
	link    *link
	nextCut int64
}

// partitioned locks with lockapi. Whenever its session is old enough to have accumulated a clock's
// error, it is partitioned during a hold, so that only its local lease ends that hold.
func partitioned(ctx context.Context, c *client, name string) (*hold, error) {
	client := c.session.linked
	if client == nil {
		var err error
		if c.backend, err = remote.Open(c.nodes.addresses, remote.Options{TLS: c.nodes.files}); err != nil {
			return nil, err
		}
		b := &linkedBackend{Backend: c.backend}
		client = &linkedClient{link: &b.link, nextCut: history.HostClock() + int64(c.calm)}
		if client.Client, err = lockapi.New(b, lockapi.Options{TTL: ttl}); err != nil {
			return nil, err
		}
		c.session.linked = client
	}
	h, err := c.acquire(ctx, client.Client, name)
	from := history.HostClock()
	if err != nil || from < client.nextCut {
		return h, err
	}
	client.link.cut()
	release := h.release
	h.lasts = 4 * ttl
	h.release = func(ctx context.Context) {
		c.current.Lost = !h.valid()
		time.Sleep(time.Duration(from-history.HostClock()) + 3*ttl/2)
		client.link.heal()
		to := history.HostClock()
		c.record(history.Event{
			What: "a client is partitioned: " + c.way.name, Kind: history.Partitioned, By: c.way.name, From: from, To: to,
		})
		client.nextCut = to + int64(c.calm)
		release(ctx)
	}
	return h, nil
}
