package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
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
	if c.background {
		c.probe(ctx, goProber{client}, c.way.name)
		c.request(name)
	}
	return c.acquire(ctx, client, name)
}

// native returns the lockapi client that c uses for all its locks.
func (c *client) native() (*lockapi.Client, error) {
	if client := c.session.native; client != nil {
		return client, nil
	}
	client, err := c.open(nil)
	if err == nil {
		c.session.native = client
	}
	return client, err
}

func (c *client) acquire(ctx context.Context, client *lockapi.Client, name string) (*hold, error) {
	grant, err := client.Mutex(name).Acquire(ctx) // no timeout
	if err != nil {
		return nil, err
	}
	c.recordIDs(grant)
	return &hold{
		token: uint64(grant.Token), valid: grant.Valid, release: func(ctx context.Context) { _ = grant.Release(ctx) },
	}, nil
}

// recordIDs records the IDs of a grant that is not nested, and of its session if that is new.
func (c *client) recordIDs(grant *lockapi.Grant) {
	chain := backend.ParseChain(grant.Chain())
	for _, link := range chain {
		c.issued("grant", fmt.Sprint(uint64(link.Grant)))
		if id := uint64(link.Session); id != c.sessionID {
			c.sessionID = id
			c.issued("session", fmt.Sprint(id))
		}
	}
}

// nativeBlocked uses a new session for each lock, and a logger that blocks. It works until the
// grant's context ends.
func nativeBlocked(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.open(slog.New(slog.NewTextHandler(slowLog{}, nil)))
	if err != nil {
		return nil, err
	}
	connection := c.backend
	c.backend = nil
	over := func(ctx context.Context) { // in the background, because Close can block on the log
		ctx = context.WithoutCancel(ctx)
		go func() {
			closing, done := context.WithTimeout(ctx, ttl)
			defer done()
			_ = client.Close(closing)
			_ = connection.Close()
		}()
	}
	waiting, done := context.WithTimeout(ctx, ttl)
	defer done()
	// Real programs hold several locks, and each loss is logged. This one is not in the trace.
	_, err = client.Mutex(fmt.Sprintf("client %d, with %s", c.number, name)).Acquire(waiting)
	if err != nil {
		over(ctx)
		return nil, err
	}
	grant, err := client.Mutex(name).Acquire(waiting)
	if err != nil {
		over(ctx)
		return nil, err
	}
	// Only once, as real programs do: each call checks the grant.
	working, _ := grant.Context(context.Background())
	return &hold{
		token: uint64(grant.Token), valid: func() bool { return working.Err() == nil }, reaction: int64(reaction),
		lasts: 3 * ttl, release: over,
	}, nil
}

func (c *client) open(log *slog.Logger) (*lockapi.Client, error) {
	b, err := remote.Open(c.nodes.addresses, remote.Options{TLS: c.nodes.files})
	if err != nil {
		return nil, err
	}
	c.backend = b
	return lockapi.New(b, lockapi.Options{TTL: cmp.Or(c.way.ttl, ttl), Logger: log, BackgroundRelease: c.background})
}
