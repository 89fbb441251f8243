package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	_ "github.com/lockd-io/lockd/lockapi/redis" // redis://
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// redisLibraryTable compares lock libraries on one redis-server. Goroutines share one client, as in
// a service, and have a name each. Contenders for one name stand for processes, with a client each.
func redisLibraryTable(e *bench.Env) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		server, err := e.Start(ctx, bench.Redis())
		address := server.Endpoints()
		add := func(name string, plan loadgen.Plan) {
			plan.Counter = func() float64 { return socketReads(ctx, address) }
			all = append(all, bench.Case{Name: name, Contenders: []bench.Contender{
				e.Cycles("lockapi/redis", plan, loadgen.URL("redis://"+address+"?ephemeral=true")),
				e.Cycles("redsync", plan, goRedis(address, redsyncMutex)),
				e.Cycles("redislock", plan, goRedis(address, redislockMutex)),
			}})
		}
		for _, n := range []int{1, 16, 64} {
			add(fmt.Sprint(n, " goroutines"), loadgen.Plan{Clients: n, Streams: 1})
		}
		add("16 clients, one name", loadgen.Plan{Clients: 16, Streams: 16, Contended: true, Hold: time.Millisecond})
		return all, err
	}
	columns := []bench.Column{{Name: "cycles/s", Ratio: true}, {Name: "messages/cycle"}}
	return bench.Table{Name: "library", Title: "Redis server", Columns: columns, Cases: cases}
}

// socketReads returns how often the server has read from a connection, or 0 if it does not say.
func socketReads(ctx context.Context, address string) float64 {
	r, err := bench.DialRedis(ctx, address, "")
	if err != nil {
		return 0
	}
	defer r.Close()
	stats, _ := r.Do("INFO", "stats")
	_, rest, _ := strings.Cut(stats, "total_reads_processed:")
	number, _, _ := strings.Cut(rest, "\r")
	reads, _ := strconv.ParseFloat(number, 64)
	return reads
}

// goRedis is the adapter for a lock library that is built on go-goredis.
func goRedis(address string, library func(server *goredis.Client, key string) loadgen.Mutex) loadgen.Dial {
	return func(context.Context) (loadgen.Conn, error) {
		server := goredis.NewClient(&goredis.Options{Addr: address})
		return loadgen.Conn{
			Mutex: func(key string) loadgen.Mutex { return library(server, key) },
			Close: func(context.Context) error { return server.Close() },
		}, nil
	}
}

func redsyncMutex(server *goredis.Client, key string) loadgen.Mutex {
	locks := redsync.New(redsyncpool.NewPool(server))
	return func(ctx context.Context) (loadgen.Grant, error) {
		m := locks.NewMutex(key, redsync.WithTries(1<<30))
		unlock := func(ctx context.Context) error { _, err := m.UnlockContext(ctx); return err }
		return loadgen.Grant{Lease: loadgen.ReleaseFunc(unlock)}, m.LockContext(ctx)
	}
}

func redislockMutex(server *goredis.Client, key string) loadgen.Mutex {
	locks := redislock.New(server)
	options := &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)}
	return func(ctx context.Context) (loadgen.Grant, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour) // without a deadline it gives up after the TTL
		defer cancel()
		l, err := locks.Obtain(ctx, key, 8*time.Second, options)
		return loadgen.Grant{Lease: loadgen.ReleaseFunc(l.Release)}, err
	}
}
