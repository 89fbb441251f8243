// Command redis is the adapter for redsync: on one Redis server, on five (Redlock), and on lockd.
package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/go-redsync/redsync/v4"
	pools "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func main() {
	variant := func(name, advice, settings string, connect adapter.Connect) adapter.Variant {
		return adapter.Variant{Connect: connect, Service: clientdriver.Service{
			Name: name, Advice: advice, Version: adapter.Library("github.com/go-redsync/redsync/v4"), Settings: settings,
		}}
	}
	const advice = "https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/"
	const durable, aof = "env AOF=yes redis/server.sh", "The same with `appendonly yes` and `appendfsync always`."
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("Redis", advice, "One server that saves snapshots only. redsync's `SET NX PX`, with renewal.",
			connect).WithScript(1, "redis/server.sh"),
		"recommended": variant("Redis, recommended", advice, aof, connect).WithScript(1, durable),
		"redlock": variant("Redlock", advice, "redsync on five such servers. They restart without the delay of one "+
			"TTL that the vendor requires without persistence.", connect).WithScript(5, "redis/server.sh"),
		"redlock-recommended": variant("Redlock, recommended", advice, aof, connect).WithScript(5, durable),
		"lockd": variant("lockd, Redis protocol", "../guide/redis.md", "redsync with renewal, connected to any node. Tokens "+
			"from `LOCKD.FENCE`.", connectLockd).WithScript(3, "lockd/server.sh", "leader"),
	})
}

func connect(_ context.Context, c adapter.Config) (adapter.Acquire, error) {
	var servers []pools.Pool
	for _, address := range c.Addresses("", ":6379") {
		client := redis.NewClient(&redis.Options{Addr: address, ContextTimeoutEnabled: true})
		servers = append(servers, goredis.NewPool(client))
	}
	return acquire(redsync.New(servers...), c.TTL, nil), nil
}

func connectLockd(_ context.Context, c adapter.Config) (adapter.Acquire, error) {
	nodes := c.Addresses("", ":7600")
	anyNode := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{Timeout: c.TTL / 4}).DialContext(ctx, network, nodes[rand.IntN(len(nodes))])
	}
	client := redis.NewClient(&redis.Options{Dialer: anyNode, ContextTimeoutEnabled: true})
	return acquire(redsync.New(goredis.NewPool(client)), c.TTL, client), nil
}

// acquire tries once. fence, if not nil, provides tokens.
func acquire(locks *redsync.Redsync, ttl time.Duration, fence *redis.Client) adapter.Acquire {
	return func(ctx context.Context, name string, _ time.Duration) (_ *adapter.Grant, err error) {
		mutex, sent := locks.NewMutex(name, redsync.WithExpiry(ttl)), time.Now()
		if err := mutex.TryLockContext(ctx); err != nil {
			return nil, unlessTaken(err)
		}
		release := func(ctx context.Context) error { _, err := mutex.UnlockContext(ctx); return err }
		var token uint64
		if fence != nil {
			if token, err = fence.Do(ctx, "LOCKD.FENCE", name, mutex.Value()).Uint64(); err != nil {
				return nil, errors.Join(err, release(ctx))
			}
		}
		grant := adapter.Renewed(sent, ttl, func(ctx context.Context) (bool, error) {
			held, err := mutex.ExtendContext(ctx)
			return held, unlessTaken(err)
		}, release)
		grant.Token = token
		return grant, nil
	}
}

// unlessTaken returns nil if a quorum has responded that this client does not hold the lock.
func unlessTaken(err error) error {
	if _, taken := errors.AsType[*redsync.ErrTaken](err); taken {
		return nil
	}
	return err
}
