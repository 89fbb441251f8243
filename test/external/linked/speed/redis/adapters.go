package main

import (
	"context"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/plumbing/loadgen"
)

// goRedis is the adapter for a lock library that is built on go-redis.
func goRedis(address string, library func(server *redis.Client, key string) loadgen.Mutex) loadgen.Dial {
	return func(context.Context) (loadgen.Conn, error) {
		server := redis.NewClient(&redis.Options{Addr: address})
		return loadgen.Conn{
			Mutex: func(key string) loadgen.Mutex { return library(server, key) },
			Close: func(context.Context) error { return server.Close() },
		}, nil
	}
}

func redsyncMutex(server *redis.Client, key string) loadgen.Mutex {
	locks := redsync.New(goredis.NewPool(server))
	return func(ctx context.Context) (loadgen.Grant, error) {
		m := locks.NewMutex(key, redsync.WithTries(1<<30))
		unlock := func(ctx context.Context) error { _, err := m.UnlockContext(ctx); return err }
		return loadgen.Grant{Lease: loadgen.ReleaseFunc(unlock)}, m.LockContext(ctx)
	}
}

func redislockMutex(server *redis.Client, key string) loadgen.Mutex {
	locks := redislock.New(server)
	options := &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)}
	return func(ctx context.Context) (loadgen.Grant, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour) // without a deadline it gives up after the TTL
		defer cancel()
		l, err := locks.Obtain(ctx, key, 8*time.Second, options)
		return loadgen.Grant{Lease: loadgen.ReleaseFunc(l.Release)}, err
	}
}
