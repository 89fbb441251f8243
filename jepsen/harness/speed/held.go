package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

const (
	heldLocks   = 100_000
	heldClients = 50 // each has its own IP address, because nodes limit what one client may have
	holdPause   = 20 * time.Millisecond
	holdTime    = 3 * time.Minute // even on a busy machine, whose nodes refuse some
)

// newCluster measures how long it takes from the start of the nodes until a client has a lock.
func newCluster(ctx context.Context, s *side, _ time.Duration) ([]float64, error) {
	dir, err := os.MkdirTemp(s.dir, "new")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	began := time.Now()
	servers, err := harness.Lockd(s.lockd, dir, nil)
	if err != nil {
		return nil, err
	}
	defer servers.Kill()
	err = firstLock(ctx, servers.Addresses[0])
	return []float64{time.Since(began).Seconds()}, err
}

// heldMemory measures the memory that a node needs for many locks. They are keys of the Redis protocol, which every build understands.
func heldMemory(ctx context.Context, s *side, _ time.Duration) ([]float64, error) {
	dir, err := os.MkdirTemp(s.dir, "held")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	profiles, err := harness.FreeAddresses(3)
	if err != nil {
		return nil, err
	}
	free := profiles
	servers, err := harness.Lockd(s.lockd, dir, func(string) []string {
		address := free[0]
		free = free[1:]
		return []string{"--pprof", address}
	})
	if err != nil {
		return nil, err
	}
	defer servers.Kill()
	leader, err := servers.Leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := harness.Together(heldClients, func(i int) error { return hold(ctx, leader, i) }); err != nil {
		return nil, err
	}
	live, err := liveMemory(ctx, profiles[slices.Index(servers.Addresses, leader)])
	return []float64{live / 1e6}, err
}

// firstLock tries until it has a lock.
func firstLock(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		r, err := harness.DialRedis(ctx, address, "")
		if err == nil {
			err = r.Want("OK", "SET", "first", "v", "NX", "PX", "1000")
			r.Close()
		}
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no lock within a minute: %w", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// hold acquires a client's part of the locks.
func hold(ctx context.Context, address string, client int) error {
	r, err := harness.DialRedis(ctx, address, fmt.Sprint("127.0.1.", client+1))
	if err != nil {
		return err
	}
	defer r.Close()
	end := time.Now().Add(holdTime)
	const each, batch = heldLocks / heldClients, 20
	for first := 0; first < each; first += batch {
		var names []string
		for i := range batch {
			names = append(names, fmt.Sprintf("held/%d/%d", client, first+i))
		}
		for len(names) > 0 {
			if names, err = holdAll(r, names); err != nil && time.Now().After(end) {
				return fmt.Errorf("holding %d locks: %w", heldLocks, err)
			} else if err != nil {
				time.Sleep(holdPause)
			}
		}
	}
	return nil
}

// holdAll returns the names that a node did not lock, as while it is overloaded, and one of its errors.
func holdAll(r *harness.Redis, names []string) (failed []string, err error) {
	for _, name := range names {
		r.Queue("SET", name, name, "NX", "PX", "3600000") // each value is a holder of its own
	}
	if err := r.Flush(); err != nil {
		return names, err
	}
	for _, name := range names {
		if _, refusal := r.Reply(); refusal != nil { // without one, it is locked, perhaps by an earlier try
			failed, err = append(failed, name), refusal
		}
	}
	return failed, err
}

// liveMemory is what a node's heap has after a garbage collection, in bytes. Resident memory depends on when the last one was.
func liveMemory(ctx context.Context, profiles string) (float64, error) {
	text, err := harness.Get(ctx, "http://"+profiles+"/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	_, after, _ := strings.Cut(string(text), "\n# HeapAlloc = ")
	number, _, _ := strings.Cut(after, "\n")
	return strconv.ParseFloat(number, 64)
}
