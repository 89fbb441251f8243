package main

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

// directInRedis locks a guarded name directly in the Redis server that lockd mirrors to, like a
// program that is unaware of lockd.
func directInRedis(ctx context.Context, c *client, name string) (*hold, error) {
	value := fmt.Sprintf("client %d/%d", c.number, c.rng.Uint64())
	for ; ctx.Err() == nil; wait.For(ctx, nil, time.Duration(c.rng.Int64N(int64(50*time.Millisecond)))) {
		sent := history.HostClock()
		trying, done := context.WithTimeout(ctx, resendAfter)
		said, err := c.nodes.redis(trying, c.server, "SET", name, value, "NX", "PX", fmt.Sprint(ttl.Milliseconds()))
		done()
		if err != nil {
			return nil, err // if the key was set, it expires
		}
		if said == "OK" {
			return &hold{until: sent + int64(ttl), release: func(ctx context.Context) {
				_, _ = c.nodes.redis(ctx, c.server, deleteOwn(name, value)...)
			}}, nil
		}
	}
	return nil, ctx.Err()
}
