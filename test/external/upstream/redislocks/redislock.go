package main

import (
	"context"
	"errors"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

func redislockClient(address string) library {
	locker := redislock.New(redis.NewClient(&redis.Options{Addr: address}))
	obtain := func(key string, ttl time.Duration, options *redislock.Options) (func() error, error) {
		lock, err := locker.Obtain(context.Background(), key, ttl, options)
		return func() error { return lock.Release(context.Background()) }, err
	}
	return library{
		lock: func(key string) (func() error, error) {
			return obtain(key, 5*time.Second, &redislock.Options{RetryStrategy: redislock.LinearBackoff(50 * time.Millisecond)})
		},
		tryLock:   func(key string) (func() error, error) { return obtain(key, 5*time.Minute, nil) },
		isRefusal: func(err error) bool { return errors.Is(err, redislock.ErrNotObtained) },
		answers:   func(key string) { redislockAnswers(locker, key) },
	}
}

func redislockAnswers(locker *redislock.Client, key string) {
	ctx := context.Background()
	isHeld := func(lock *redislock.Lock) any {
		ttl, err := lock.TTL(ctx)
		if err != nil {
			return err
		}
		return ttl > 0
	}
	withToken := &redislock.Options{Token: "a token of 22 letters.", Metadata: "and what belongs to it"}

	first, err := locker.Obtain(ctx, key, 10*time.Second, withToken)
	step("obtain", err)
	step("metadata", first.Metadata())
	_, err = locker.Obtain(ctx, key, 10*time.Second, nil)
	step("obtain by another", err)
	_, err = locker.Obtain(ctx, key, 10*time.Second, withToken)
	step("obtain with the same token", err)
	step("held", isHeld(first))
	step("refresh", first.Refresh(ctx, 10*time.Second, nil))
	step("release", first.Release(ctx))
	step("release again", first.Release(ctx))
	step("held after the release", isHeld(first))

	lost, err := locker.Obtain(ctx, key, 500*time.Millisecond, nil)
	step("obtain for 500 ms", err)
	time.Sleep(time.Second)
	step("held after the loss", isHeld(lost))
	step("refresh after the loss", lost.Refresh(ctx, 10*time.Second, nil))
	second, err := locker.Obtain(ctx, key, 10*time.Second, nil)
	step("obtain by another after the loss", err)
	step("release after the loss", lost.Release(ctx))
	step("release by the other", second.Release(ctx))
}
