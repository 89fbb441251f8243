package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A slowLog simulates log output that blocks for a while.
type slowLog struct{}

func (slowLog) Write(line []byte) (int, error) {
	time.Sleep(5 * ttl)
	return len(line), nil
}

// reaction is how long a program may keep working after its context has ended.
const reaction = 500 * time.Millisecond

// native locks with lockapi.
func native(ctx context.Context, c *client, name string) (h *hold, err error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	return c.acquire(ctx, client, name)
}

// native returns the lockapi client that c uses for all its locks.
func (c *client) native() (*lockapi.Client, error) {
	if client, ok := c.session.(*lockapi.Client); ok {
		return client, nil
	}
	client, err := c.open(nil)
	if err == nil {
		c.session = client
	}
	return client, err
}

func (c *client) acquire(ctx context.Context, client *lockapi.Client, name string) (*hold, error) {
	grant, err := client.Mutex(name).Acquire(ctx) // no timeout
	if err != nil {
		return nil, err
	}
	return &hold{
		token: uint64(grant.Token), valid: grant.Valid, release: func(ctx context.Context) { _ = grant.Release(ctx) },
	}, nil
}

// nativeBlocked uses a new session for each lock, and a logger that blocks. It works until the
// grant's context ends.
func nativeBlocked(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.open(slog.New(slog.NewTextHandler(slowLog{}, nil)))
	if err != nil {
		return nil, err
	}
	over := func(ctx context.Context) { // in the background, because Close can block on the log
		ctx = context.WithoutCancel(ctx)
		go func() {
			closing, done := context.WithTimeout(ctx, ttl)
			defer done()
			_ = client.Close(closing)
		}()
	}
	waiting, done := context.WithTimeout(ctx, ttl)
	defer done()
	// Real programs hold several locks, and each loss is logged.
	_, err = client.Mutex(fmt.Sprintf("%s/of client %d", name, c.number)).Acquire(waiting)
	if err != nil {
		over(ctx)
		return nil, err
	}
	grant, err := client.Mutex(name).Acquire(waiting)
	if err != nil {
		over(ctx)
		return nil, err
	}
	working := grant.Context() // only once, as real programs do: each call checks the grant
	return &hold{
		token: uint64(grant.Token), valid: func() bool { return working.Err() == nil }, reaction: int64(reaction),
		lasts: 3 * ttl, release: over,
	}, nil
}

func (c *client) open(log *slog.Logger) (*lockapi.Client, error) {
	backend, err := remote.Open(c.nodes.addresses, remote.Options{TLS: c.nodes.files})
	if err != nil {
		return nil, err
	}
	return lockapi.New(backend, lockapi.Options{TTL: ttl, Logger: log})
}
