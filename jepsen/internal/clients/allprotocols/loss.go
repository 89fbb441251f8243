package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	// survivorTTL lets a session outlast a restart of all nodes.
	survivorTTL = 2 * ttl
	// overstay is how long a client tries to keep its lock after a lost lease must have ended.
	overstay = 2 * time.Second
	// Half of the replays are for one of the last recentHolds holds before the latest loss.
	recentHolds = 50
	replayEvery = 50 * time.Millisecond
)

// lossWays returns the ways to lock while the cluster loses its state. All their locks expire,
// because an old disk revives released locks, and all their releases name a hold.
func lossWays() []way {
	all := []way{
		{name: "lockapi", lock: native},
		{name: "lockapi, with a long TTL", lock: native, ttl: survivorTTL},
		{name: "lockapi, a job", lock: scheduled, on: busyAndQuiet},
		{name: "lockapi, a job, too", lock: scheduled, on: busyAndQuiet},
		{name: "lockd run", lock: runner(false)},
		{name: "manual hold, with an expiry", lock: manually(2 * ttl), on: busyAndQuiet},
		{name: "HTTP", lock: webTimed},
		{name: "HTTP, with a key", lock: webKeyed},
		{name: "HTTP, with a session", lock: unrenewed(webSession)},
		{name: "Redis, fenced", lock: fencedRedis},
		{name: "etcd lock", lock: unrenewed(etcdLock)},
		{name: "etcd version == 0", lock: absent("VERSION", "EQUAL", "0", true)},
	}
	// Each protocol also has a lock of its own, which is idle unless that protocol recovers.
	for _, pair := range []way{
		{name: "lockapi, in a pair", lock: native, ttl: survivorTTL},
		{name: "HTTP, in a pair", lock: unrenewed(webSession)},
		{name: "Redis, in a pair", lock: fencedRedis},
		{name: "etcd, in a pair", lock: unrenewed(etcdLock)},
	} {
		pair.on = pairOnly
		all = append(all, pair, pair)
	}
	return all
}

// unrenewed gives each hold its own HTTP session or etcd lease, and does not renew it. Such a
// renewal says nothing about the client's holds, so it succeeds on an old disk that has the session
// but not the hold.
func unrenewed(lock locker) locker {
	return func(ctx context.Context, c *client, name string) (*hold, error) {
		c.session = wayState{}
		h, err := lock(ctx, c, name)
		if err == nil {
			h.renew = nil
		}
		return h, err
	}
}

// runThroughLosses runs the clients until ctx ends, and reads each history.StateLoss from in.
//
// A client with a session stays with its cluster. So once all disks are lost, new clients start, as
// restarted applications would. The old ones keep running until their leases must have ended.
func (w *world) runThroughLosses(ctx context.Context, in io.Reader, seed uint64) (failed error) {
	w.fences = make(map[string]history.Use)
	wiped := make(chan struct{}, 1)
	go w.readLosses(in, wiped)
	var working sync.WaitGroup
	working.Go(func() { w.observe(ctx) })
	working.Go(func() { w.listManualHolds(ctx) })
	working.Go(func() { w.replay(ctx, rand.New(rand.NewPCG(seed, 1002))) })
	for seeds := rand.New(rand.NewPCG(seed, 1003)); ctx.Err() == nil; {
		life, end := context.WithCancel(ctx)
		seed := seeds.Uint64()
		working.Go(func() {
			err := w.runClients(life, lossWays(), seed)
			w.mu.Lock()
			defer w.mu.Unlock()
			failed = errors.Join(failed, err)
		})
		select {
		case <-wiped:
		case <-ctx.Done():
		}
		time.AfterFunc(survivorTTL+overstay, end)
	}
	working.Wait()
	return failed
}

func (w *world) readLosses(in io.Reader, wiped chan<- struct{}) {
	for lines := json.NewDecoder(in); ; {
		var loss history.StateLoss
		if lines.Decode(&loss) != nil {
			return
		}
		w.lostAt.Store(loss.At)
		w.mu.Lock()
		w.trace.Losses = append(w.trace.Losses, loss)
		w.endedBeforeLoss = len(w.ended)
		w.mu.Unlock()
		if loss.Copied == 0 {
			w.wipedAt.Store(loss.At)
			wiped <- struct{}{}
		}
	}
}

// workUntil returns when a client stops using its hold: at end, unless the cluster has lost its
// state during the hold.
func (w *world) workUntil(end int64, t *history.Attempt) int64 {
	if lost := w.lostAt.Load(); lost > t.From {
		return lost + t.TTL + int64(overstay)
	}
	return end
}

// issued records an ID that the client has just received for the first time.
func (c *client) issued(kind, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trace.IDs = append(c.trace.IDs, history.ID{Kind: kind, Value: value, By: c.way.name, At: history.HostClock()})
}

// writeLocked sends a hold's write to the fenced resource of its lock. A delayed duplicate of the
// last accepted write follows, which of all earlier writes is the most likely to be accepted.
func (w *world) writeLocked(t *history.Attempt) {
	for _, write := range []history.Use{t.Use(), w.fences[t.Name]} {
		if write.Token == 0 {
			return
		}
		write.Sent = history.HostClock()
		write.Accepted = write.Token >= w.fences[t.Name].Token
		if write.Accepted {
			w.fences[t.Name] = write
		}
		w.trace.Writes = append(w.trace.Writes, write)
	}
}

// A replayer extends and releases a hold through one node, and reports whether the service accepted
// any of that. It must not use its client's state.
type replayer func(ctx context.Context, address string) (accepted bool)

// An endedHold is a hold that its client has released.
type endedHold struct {
	history.Use
	replay replayer
}

// keepForReplay remembers the client's hold, which has ended.
func (c *client) keepForReplay(h *hold) {
	if !c.losses || h.replay == nil || c.current.From == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = append(c.ended, endedHold{c.current.Use(), h.replay})
}

// replay keeps extending and releasing holds that ended before a loss, until ctx ends.
func (w *world) replay(ctx context.Context, rng *rand.Rand) {
	for wait.For(ctx, nil, replayEvery) {
		w.mu.Lock()
		old := w.ended[:w.endedBeforeLoss]
		w.mu.Unlock()
		if len(old) == 0 {
			continue
		}
		if rng.IntN(2) == 0 {
			old = old[max(0, len(old)-recentHolds):]
		}
		h := old[rng.IntN(len(old))]
		trying, done := context.WithTimeout(ctx, resendAfter)
		h.Sent = history.HostClock()
		h.Accepted = h.replay(trying, w.nodes.addresses[rng.IntN(len(w.nodes.addresses))])
		done()
		w.mu.Lock()
		w.trace.Replays = append(w.trace.Replays, h.Use)
		w.mu.Unlock()
	}
}
