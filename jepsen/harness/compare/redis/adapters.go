package main

import (
	"context"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/jepsen/harness/load"
)

// goRedis is the adapter for a lock library that is built on go-redis.
func goRedis(address string, library func(server *redis.Client, key string) load.Mutex) load.Dial {
	return func(context.Context) (load.Conn, error) {
		server := redis.NewClient(&redis.Options{Addr: address})
		return load.Conn{
			Mutex: func(key string) load.Mutex { return library(server, key) },
			Close: func(context.Context) error { return server.Close() },
		}, nil
	}
}

func redsyncMutex(server *redis.Client, key string) load.Mutex {
	locks := redsync.New(goredis.NewPool(server))
	return func(ctx context.Context) (load.Grant, error) {
		m := locks.NewMutex(key, redsync.WithTries(1<<30))
		unlock := func(ctx context.Context) error { _, err := m.UnlockContext(ctx); return err }
		return load.Grant{Lease: load.ReleaseFunc(unlock)}, m.LockContext(ctx)
	}
}

func redislockMutex(server *redis.Client, key string) load.Mutex {
	locks := redislock.New(server)
	options := &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)}
	return func(ctx context.Context) (load.Grant, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour) // without a deadline it gives up after the TTL
		defer cancel()
		l, err := locks.Obtain(ctx, key, 8*time.Second, options)
		return load.Grant{Lease: load.ReleaseFunc(l.Release)}, err
	}
}
