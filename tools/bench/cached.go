package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	// The readers' workload: applications whose goroutines each run one query after another under a
	// read lock, and a migration every second.
	readerClients, readersEach = 10, 100
	readTime, writeInterval    = 10 * time.Millisecond, time.Second
)

// cached compares cached locks with ordinary ones on one cluster.
func cached(ctx context.Context, e *bench.Env) error {
	if err := e.Parse(3*time.Second, "tables: cycles, readers"); err != nil {
		return err
	}
	var endpoints string
	table := func(name string, columns []bench.Column, cases ...bench.Case) bench.Table {
		return bench.Table{Name: name, Columns: columns, Cases: func(ctx context.Context) ([]bench.Case, error) {
			nodes, err := e.Start(ctx, bench.Lockd(e.Lockd, nil))
			endpoints = nodes.Endpoints()
			return cases, err
		}}
	}
	both := func(name string, measure func(ctx context.Context, cache time.Duration) ([]float64, error)) bench.Case {
		return bench.Case{Name: name, Contenders: []bench.Contender{
			{Name: "cached", Measure: func(ctx context.Context) ([]float64, error) { return measure(ctx, time.Minute) }},
			{Name: "ordinary", Measure: func(ctx context.Context) ([]float64, error) { return measure(ctx, 0) }},
		}}
	}
	cycles := func(name string, flags ...string) bench.Case {
		return both(name, func(ctx context.Context, cache time.Duration) ([]float64, error) {
			r, err := runBench(ctx, e.Lockd, e.Duration, slices.Concat(flags,
				[]string{"--warmup", "500ms", "--endpoints", endpoints, "--cached=" + strconv.FormatBool(cache > 0)})...)
			return []float64{r.CyclesPerSecond, r.Cycle.P50 * 1000, float64(r.Fairness.Most) / float64(r.Fairness.Fewest)}, err
		})
	}
	return e.Print(ctx,
		table("cycles", []bench.Column{{Name: "cycles/s", Ratio: true}, {Name: "median cycle, us"}, {Name: "most/fewest"}},
			cycles("1 client", "--clients", "1"),
			cycles("64 goroutines, a name each", "--clients", "64"),
			cycles("16 clients, one name", "--clients", "16", "--streams", "16", "--contended")),
		table("readers", []bench.Column{{Name: "writer's median wait, ms", Ratio: true}, {Name: "reads/s", Ratio: true}},
			both(fmt.Sprint(readerClients*readersEach, " readers"),
				func(ctx context.Context, cache time.Duration) ([]float64, error) {
					return readersAndWriter(ctx, "lockd://"+endpoints, cache, max(1, int(e.Duration/writeInterval)))
				})))
}

// readersAndWriter returns the writer's median wait in milliseconds, and the reads per second.
func readersAndWriter(ctx context.Context, url string, cache time.Duration, writes int) (_ []float64, err error) {
	clients := make([]*lockapi.Client, readerClients+1)
	for i := range clients {
		if clients[i], err = lockapi.Open(ctx, url, lockapi.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, clients[i].Close(ctx)) }()
	}
	reading, stop := context.WithCancelCause(ctx)
	var reads atomic.Int64
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop(nil)
	for i := range readerClients * readersEach {
		lock := clients[i%readerClients].RWMutex("database").WithCache(cache)
		readers.Go(func() {
			for reading.Err() == nil {
				if _, err := holdFor(reading, lock.RAcquire, readTime); err != nil {
					stop(err)
				}
				reads.Add(1)
			}
		})
	}
	var waits []float64
	began := time.Now()
	for range writes {
		time.Sleep(writeInterval)
		waited, err := holdFor(reading, clients[readerClients].RWMutex("database").Acquire, 0)
		if err != nil {
			return nil, errors.Join(err, context.Cause(reading))
		}
		waits = append(waits, waited.Seconds()*1000)
	}
	return []float64{bench.Median(waits), float64(reads.Load()) / time.Since(began).Seconds()}, nil
}

// holdFor holds a lock for d, and returns how long it waited for it.
func holdFor(
	ctx context.Context, acquire func(context.Context) (*lockapi.Grant, error), d time.Duration,
) (waited time.Duration, err error) {
	began := time.Now()
	grant, err := acquire(ctx)
	if err != nil {
		return 0, err
	}
	waited = time.Since(began)
	time.Sleep(d)
	return waited, grant.Release(ctx)
}
