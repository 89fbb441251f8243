package main

import (
	"errors"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/go-redsync/redsync/v4/redis/redigo"
	"github.com/go-redsync/redsync/v4/redis/rueidis"
	redigolib "github.com/gomodule/redigo/redis"
	goredislib "github.com/redis/go-redis/v9"
	rueidislib "github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidiscompat"
)

func redsyncOverGoRedis(address string) library {
	return redsyncOver(goredis.NewPool(goredislib.NewClient(&goredislib.Options{Addr: address})))
}

func redsyncOverRedigo(address string) library {
	return redsyncOver(redigo.NewPool(&redigolib.Pool{
		MaxIdle:     3,
		IdleTimeout: 240 * time.Second,
		Dial:        func() (redigolib.Conn, error) { return redigolib.Dial("tcp", address) },
	}))
}

func redsyncOverRueidis(address string) library {
	// Otherwise it dials the leader itself, and bypasses the proxy that counts its lost connections.
	options := rueidislib.ClientOption{InitAddress: []string{address}, ForceSingleClient: true}
	client := must(rueidislib.NewClient(options))
	return redsyncOver(rueidis.NewPool(rueidiscompat.NewAdapter(client)))
}

func redsyncOver(pool redis.Pool) library {
	rs := redsync.New(pool)
	return library{
		lock: func(key string) (func() error, error) {
			mutex := rs.NewMutex(key, redsync.WithExpiry(5*time.Second))
			return unlock(mutex), mutex.Lock()
		},
		tryLock: func(key string) (func() error, error) {
			mutex := rs.NewMutex(key, redsync.WithExpiry(5*time.Minute))
			return unlock(mutex), mutex.TryLock()
		},
		isRefusal: func(err error) bool {
			var taken *redsync.ErrTaken
			return errors.As(err, &taken)
		},
		answers: func(key string) { redsyncAnswers(rs, key) },
	}
}

func unlock(mutex *redsync.Mutex) func() error {
	return func() error {
		ok, err := mutex.Unlock()
		if err == nil && !ok {
			return errors.New("unlock failed")
		}
		return err
	}
}

func redsyncAnswers(rs *redsync.Redsync, key string) {
	show := func(name string, call func() (bool, error)) {
		ok, err := call()
		step(name, ok, err)
	}
	first, second := rs.NewMutex(key), rs.NewMutex(key, redsync.WithTries(2))
	step("lock", first.Lock())
	step("try lock by another", second.TryLock())
	step("lock by another", second.Lock())
	show("valid", first.Valid)
	show("valid by another", second.Valid)
	show("extend", first.Extend)
	show("unlock", first.Unlock)
	show("unlock again", first.Unlock)

	lost := rs.NewMutex(key, redsync.WithExpiry(500*time.Millisecond))
	step("lock for 500 ms", lost.Lock())
	time.Sleep(time.Second)
	show("valid after the loss", lost.Valid)
	show("extend after the loss", lost.Extend)
	step("lock by another after the loss", second.Lock())
	show("unlock after the loss", lost.Unlock)
	show("unlock by the other", second.Unlock)

	again := rs.NewMutex(key, redsync.WithExpiry(500*time.Millisecond), redsync.WithSetNXOnExtend())
	step("lock for 500 ms, to be set again", again.Lock())
	time.Sleep(time.Second)
	show("extend after the loss sets it again", again.Extend)
	step("try lock by another", second.TryLock())
	show("unlock", again.Unlock)
}
