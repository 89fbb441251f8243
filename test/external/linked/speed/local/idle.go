package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// idle is a process that does nothing. A "blank" one does not use lockd, an "attached" one has a
// client, and a "holding" one also holds a lock. When woken, it prints how long its next acquire
// takes, in seconds.
func idle(ctx context.Context, dir, kind string, n int) error {
	if kind == "blank" {
		ready()
		fmt.Println(0)
		return nil
	}
	conn, err := lockapiMutex(dir)(ctx)
	if err != nil {
		return err
	}
	grant, err := conn.Mutex(fmt.Sprint("idle ", n))(ctx)
	if err == nil && kind == "attached" {
		err = grant.Release(ctx)
	}
	if err != nil || !ready() {
		return err
	}
	began := time.Now()
	_, err = conn.Mutex(fmt.Sprint("again ", n))(ctx)
	fmt.Println(time.Since(began).Seconds())
	return errors.Join(err, conn.Close(ctx))
}

// idleCost measures n idle processes next to a busy one. It returns their mean private memory in
// MB and wake-ups per second, the busy one's cycles per second, and the mean duration of their next
// acquire in milliseconds.
func (r *run) idleCost(kind string, n int) ([]float64, error) {
	for i := range n {
		if _, err := r.spawn("idle", kind, i); err != nil {
			return nil, err
		}
	}
	idlers := r.children
	time.Sleep(3 * r.Duration) // let the last ones settle
	wakeups, began := pids(idlers).Wakeups(), time.Now()
	busy, err := r.contest("lockd", 1)
	if err != nil {
		return nil, err
	}
	wakeups = (pids(idlers).Wakeups() - wakeups) / time.Since(began).Seconds()
	memory, catchUp := pids(idlers).PrivateMemory(), 0.0
	for _, p := range idlers {
		proceed(p)
		var seconds float64
		if _, err := fmt.Fscanln(p.out, &seconds); err != nil {
			return nil, err
		}
		catchUp += seconds
	}
	return []float64{memory / 1e6 / float64(n), wakeups / float64(n), busy[1], catchUp * 1e3 / float64(n)}, nil
}
