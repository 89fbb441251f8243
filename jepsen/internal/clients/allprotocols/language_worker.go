package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// checkEvery is the interval between a holder's checks. Each costs a round trip to its process.
const checkEvery = 20 * time.Millisecond

// A worker is one thread or task of a process. It records only what that process claims: a hold
// lasts from the acquire's response until the last check that the client confirmed was sent.
type worker struct {
	client
	process   *process
	names     []string // the locks that it usually takes
	holdsLong bool     // see longHold
}

func (c *worker) run(ctx context.Context) {
	for ctx.Err() == nil {
		if c.background {
			c.probe(ctx, c.process, c.process.by)
		}
		c.attempt(ctx)
		wait.For(ctx, nil, c.upTo(ttl/10))
	}
}

func (c *worker) upTo(d time.Duration) time.Duration { return time.Duration(c.rng.Int64N(int64(d))) }

// request returns a random acquire, and after how long to cancel it, or 0.
func (c *worker) request() (q clientdriver.Request, cancelAfter time.Duration) {
	q = clientdriver.Request{
		Op: "acquire", Locks: []clientdriver.Lock{{Name: c.nextName(c.names)}}, WaitMillis: clientdriver.Forever,
	}
	switch n := c.rng.IntN(8); {
	case n < 2:
		q.WaitMillis = 0
	case n < 3:
		q.WaitMillis = c.upTo(ttl).Milliseconds()
	case n < 4 && slices.Contains(c.process.features, "cancel"):
		cancelAfter = 1 + c.upTo(ttl)>>c.rng.IntN(12) // often so soon that it races with the grant
	case n < 5:
		// A longer wait for one lock would keep the other one idle.
		q.WaitMillis = c.upTo(ttl).Milliseconds()
		if other := c.names[c.rng.IntN(len(c.names))]; other != q.Locks[0].Name {
			q.Locks = append(q.Locks, clientdriver.Lock{Name: other})
		}
	}
	for i := range q.Locks {
		if c.rng.IntN(4) == 0 {
			q.Locks[i].Mode = "shared"
		}
	}
	// With -dns-name, every loss is a failure.
	if c.dnsName == "" && len(q.Locks) == 1 && q.Locks[0].Mode == "" && c.rng.IntN(4) == 0 {
		q.MaxHoldMillis = (c.process.sessionTTL()/6 + c.upTo(ttl)).Milliseconds()
	}
	if slices.Contains(c.process.features, "note") && c.rng.IntN(2) == 0 {
		q.Who, q.Why = "jepsen", "workers with equal notes must exclude each other"
	}
	return q, cancelAfter
}

// offer reports whether a fault was waiting for this moment.
func offer(moment chan<- struct{}) bool {
	select {
	case moment <- struct{}{}:
		return true
	default:
		return false
	}
}

// attempt makes one acquire, through to the release, and records it for each of its locks.
func (c *worker) attempt(ctx context.Context) {
	p := c.process
	q, cancelAfter := c.request()
	disturbed := offer(p.acquires)
	t := history.Attempt{
		Hold: history.Hold{Client: c.number}, By: p.by, TTL: int64(p.sessionTTL()), Requested: history.HostClock(),
	}
	call := p.program.Send(q)
	if cancelAfter > 0 && wait.For(ctx, call.Done(), cancelAfter) {
		p.expect(call.Cancel(ctx))
	}
	grant, err := call.Grant(ctx)
	p.expect(err)
	if grant != nil && len(grant.Tokens) != len(q.Locks) {
		p.end(fmt.Errorf("%d tokens for %d locks", len(grant.Tokens), len(q.Locks)))
		return
	}
	if grant != nil {
		lasts := c.workTime(0)
		if disturbed || offer(p.holds) {
			lasts = 2 * ttl
		}
		if c.holdsLong {
			lasts = longHold + c.upTo(longHold)
		}
		c.work(ctx, grant, lasts, q.MaxHoldMillis > 0, &t)
		held, err := grant.Release(ctx)
		p.expect(err)
		t.Lost = t.Lost || err == nil && !held
	}
	t.Lost = t.Lost || clientdriver.Code(err) == "lost"
	t.Left = history.HostClock()
	for i, lock := range q.Locks {
		t.Name, t.Shared = lock.Name, lock.Mode == "shared"
		if len(q.Locks) == 2 {
			t.With = q.Locks[1-i].Name
		}
		if grant != nil {
			t.Token = uint64(grant.Tokens[i])
		}
		c.recordAttempt(t)
	}
}

// work checks a grant until lasts has passed or the client reports its loss. If it has a max hold,
// work sometimes extends that.
func (c *worker) work(ctx context.Context, grant *clientdriver.Grant, lasts time.Duration, maxHold bool,
	t *history.Attempt) {
	p := c.process
	for from := history.HostClock(); ; wait.For(ctx, nil, checkEvery) {
		p.checks.RLock()
		now := history.HostClock() // before the check, so that the recorded lease never exceeds the real one
		valid, err := grant.Check(ctx)
		p.checks.RUnlock()
		p.expect(err)
		if !valid {
			t.Lost = err == nil
			return
		}
		t.From, t.To = from, now
		if now >= c.workUntil(from+int64(lasts), t) {
			return
		}
		if maxHold && c.rng.IntN(50) == 0 {
			_, err := grant.Extend(ctx, p.sessionTTL()/6+c.upTo(ttl))
			p.expect(err)
		}
	}
}
