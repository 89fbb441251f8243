package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/lockd-io/lockd/jepsen/harness"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/redis" // redis://
)

// A library is opened once for each program that uses it.
type library struct {
	name string
	open func(address string) (acquire, func() error, error)
}

// An acquire waits for a lock as long as necessary, and returns what releases it.
type acquire func(ctx context.Context, key string) (release func() error, err error)

// A score is what programs did with a library.
type score struct{ rate, trips float64 } // locks a second, and messages to the server for each

// work is how long a contended lock is held, and how long a program does something else then.
const work = time.Millisecond

func openOurs(address string) (acquire, func() error, error) {
	client, err := lockapi.Open(context.Background(), "redis://"+address, lockapi.Options{})
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, key string) (func() error, error) {
		g, err := client.Mutex(key).Acquire(ctx)
		return func() error { return g.Release(context.Background()) }, err
	}, func() error { return client.Close(context.Background()) }, nil
}

func openRedsync(address string) (acquire, func() error, error) {
	server := redis.NewClient(&redis.Options{Addr: address})
	locks := redsync.New(goredis.NewPool(server))
	return func(ctx context.Context, key string) (func() error, error) {
		m := locks.NewMutex(key, redsync.WithTries(1<<30))
		return func() error { _, err := m.Unlock(); return err }, m.LockContext(ctx)
	}, server.Close, nil
}

func openRedislock(address string) (acquire, func() error, error) {
	server := redis.NewClient(&redis.Options{Addr: address})
	locks := redislock.New(server)
	retry := redislock.LinearBackoff(100 * time.Millisecond)
	return func(ctx context.Context, key string) (func() error, error) {
		timed, cancel := context.WithTimeout(ctx, time.Hour) // or it gives up after the lock's TTL
		defer cancel()
		l, err := locks.Obtain(timed, key, 8*time.Second, &redislock.Options{RetryStrategy: retry})
		return func() error { return l.Release(context.Background()) }, err
	}, server.Close, nil
}

// libraries compares lock libraries over one redis-server, each as its documentation says how to use it.
func libraries(_ context.Context, s *servers, duration time.Duration) (table, error) {
	address, err := s.redis("--appendonly", "no")
	if err != nil {
		return table{}, err
	}
	all := []library{{"lockapi/redis", openOurs}, {"redsync", openRedsync}, {"redislock", openRedislock}}
	uses := []struct {
		name     string
		programs int
		shared   bool
	}{{"one program", 1, false}, {"16 programs, a lock each", 16, false}, {"16 programs, one lock", 16, true}}
	scores := make(map[string][]score)
	round := func(ctx context.Context) error {
		for _, u := range uses {
			for _, l := range all {
				one, err := l.measure(ctx, address, u.programs, u.shared, duration)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", l.name, u.name, err)
				}
				scores[u.name+l.name] = append(scores[u.name+l.name], one)
			}
		}
		return nil
	}
	print := func(w io.Writer) {
		fmt.Fprintln(w, "\tlibrary\tlocks/s\tlockapi/redis: times as many\tmessages for each lock")
		for _, u := range uses {
			for _, l := range all {
				rates, trips := split(scores[u.name+l.name])
				mine, _ := split(scores[u.name+all[0].name])
				fmt.Fprintf(w, "%s\t%s\t%.0f\t%.2f\t%.1f\n", u.name, l.name, harness.Median(rates), harness.Ratio(mine, rates), harness.Median(trips))
			}
		}
	}
	return table{round, print}, nil
}

func split(all []score) (rates, trips []float64) {
	for _, s := range all {
		rates, trips = append(rates, s.rate), append(trips, s.trips)
	}
	return rates, trips
}

// measure has programs acquire and release, each its own lock or all the same. (They are goroutines with
// their own connections.)
func (l *library) measure(ctx context.Context, address string, programs int, shared bool, duration time.Duration) (score, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var done atomic.Int64
	var holders atomic.Int32 // of the shared lock
	all, ctx := errgroup.WithContext(ctx)
	for i := range programs {
		acquire, closed, err := l.open(address)
		if err != nil {
			return score{}, err
		}
		key := fmt.Sprint(l.name, "/", i)
		if shared {
			key = l.name + "/shared"
		}
		all.Go(func() error {
			for ctx.Err() == nil {
				release, err := acquire(ctx, key)
				if err != nil {
					if ctx.Err() == nil {
						return errors.Join(err, closed())
					}
					break
				}
				if shared {
					if holders.Add(1) != 1 {
						return errors.New("two programs hold the lock")
					}
					time.Sleep(work)
					holders.Add(-1)
				}
				if err := release(); err != nil {
					return err
				}
				done.Add(1)
				if shared {
					time.Sleep(work)
				}
			}
			return closed()
		})
	}
	server := redis.NewClient(&redis.Options{Addr: address})
	defer server.Close()
	time.Sleep(duration / 4)
	locks, messages, began := done.Load(), received(server), time.Now()
	time.Sleep(duration)
	locks, messages = done.Load()-locks, received(server)-messages
	rate := float64(locks) / time.Since(began).Seconds()
	cancel()
	return score{rate, float64(messages) / float64(max(locks, 1))}, all.Wait()
}

var reads = regexp.MustCompile(`total_reads_processed:(\d+)`)

// received is how often the server has read from its connections so far.
func received(server *redis.Client) int64 {
	found := reads.FindStringSubmatch(server.Info(context.Background(), "stats").Val())
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseInt(found[1], 10, 64)
	return n
}
