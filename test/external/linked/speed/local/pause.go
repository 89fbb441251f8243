package main

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/lockapi/plumbing/loadgen"
	"github.com/lockd-io/lockd/test/kit/bench"
)

const (
	// longWait is the shortest wait for a free lock that is recorded.
	longWait = 100 * time.Microsecond
	// pollInterval is how often to check for a new log.
	pollInterval = time.Millisecond
)

// A wait is a slow acquire, in Unix nanoseconds.
type wait struct{ began, ended int64 }

// hold is a process that holds n locks.
func hold(ctx context.Context, dir, _ string, n int) error {
	b, err := local.Open(ctx, lockDir(dir))
	if err != nil {
		return err
	}
	const clients = 8 // each is limited to 65,536 grants
	err = loadgen.Parallel(clients, func(i int) error {
		client, err := lockapi.New(b, lockapi.Options{})
		for ; i < n && err == nil; i += clients {
			_, err = client.Mutex(fmt.Sprint("held ", i)).Acquire(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	ready()
	return b.Close()
}

// recordWaits is a process that cycles an uncontended lock until the parent's second line, and then
// prints its long waits.
func recordWaits(ctx context.Context, dir, name string, _ int) error {
	conn, err := lockapiMutex(dir)(ctx)
	if err != nil {
		return err
	}
	mutex := conn.Mutex(name)
	if err := mutex.Cycle(ctx); err != nil || !ready() {
		return err
	}
	var done atomic.Bool
	go func() { awaitParent(); done.Store(true) }()
	var waits []wait
	for !done.Load() {
		began := time.Now()
		grant, err := mutex(ctx)
		if took := time.Since(began); took >= longWait {
			waits = append(waits, wait{began.UnixNano(), began.Add(took).UnixNano()})
		}
		if err == nil {
			err = grant.Release(ctx)
		}
		if err != nil {
			return err
		}
	}
	for _, w := range waits {
		fmt.Println(w.began, w.ended)
	}
	return conn.Close(ctx)
}

// pauses has two processes cycle a lock each while a third holds many. It returns the number of log
// replacements and the median of the longest wait around them, in milliseconds. As a control, it
// also returns that median for 10 ms earlier.
func (r *run) pauses(held int) ([]float64, error) {
	for i, role := range []string{"hold", "wait", "wait"} {
		if _, err := r.spawn(role, fmt.Sprint(i), held); err != nil {
			return nil, err
		}
	}
	workers := r.children[1:]
	proceed(workers...)
	replaced := replacements(lockDir(r.dir), 3*r.Duration)
	proceed(workers...)
	var waits []wait
	for _, p := range workers {
		for w := (wait{}); ; waits = append(waits, w) {
			if _, err := fmt.Fscanln(p.out, &w.began, &w.ended); err != nil {
				break
			}
		}
	}
	longestAround := func(offset time.Duration) float64 {
		longest := make([]float64, len(replaced))
		for i, at := range replaced {
			from, to := at.Add(offset-2*pollInterval).UnixNano(), at.Add(offset+2*pollInterval).UnixNano()
			for _, w := range waits {
				if w.ended >= from && w.began <= to {
					longest[i] = max(longest[i], float64(w.ended-w.began)/1e6)
				}
			}
		}
		return bench.Median(longest)
	}
	return []float64{float64(len(replaced)), longestAround(0), longestAround(-10 * pollInterval)}, nil
}

// replacements watches dir for the duration and returns when its log was replaced.
func replacements(dir string, duration time.Duration) (times []time.Time) {
	last := ""
	for began := time.Now(); time.Since(began) < duration; time.Sleep(pollInterval) {
		logs, _ := filepath.Glob(filepath.Join(dir, "log.*"))
		if len(logs) != 1 || logs[0] == last {
			continue // there are two during a replacement
		}
		if last != "" {
			times = append(times, time.Now())
		}
		last = logs[0]
	}
	return times
}
