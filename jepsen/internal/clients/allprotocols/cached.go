package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

const (
	// longTTL exceeds the 5 s for which the service awaits the response to a recall. A client with
	// this TTL can lose a cached lock and keep its session.
	longTTL = 10 * time.Second
	// cachedWait is how long a caching client waits for a lock. It outlasts an unanswered recall.
	cachedWait = 7 * time.Second
	// A burst has up to burstMax holds of one lock, which is more than a first block has tokens. A
	// client rests for up to restMax after it. That bounds the trace, and leaves locks unused.
	burstMax = 24
	restMax  = time.Second
	// A client is closed and replaced after up to twice this time.
	lifeMin = 15 * time.Second
)

// A recorder collects the parts of a trace. It is safe for concurrent use.
type recorder interface {
	record(history.Event)
	recordAttempt(history.Attempt)
}

// An opener returns a new client, and a function to call after it has been closed.
type opener func(ctx context.Context, o lockapi.Options) (*lockapi.Client, func(), error)

// A cacher is a client that locks with WithCache. It takes one lock many times in a row, because
// lockapi stops caching names that are recalled before they are reused.
//
// It acquires on one goroutine, so that CacheStats tells which acquire was local.
type cacher struct {
	recorder
	number int
	by     string
	rng    *rand.Rand
	ttl    time.Duration
	open   opener
	quiet  []string // the names that it usually locks
	busy   []string // names that it locks occasionally
	// pause, if not nil, may stop the process. It is called where that is most dangerous: while the
	// client holds a cached lock, and just before it reuses one.
	pause func()

	client *lockapi.Client
	stats  lockapi.CacheStats // after the last acquire
	// fetched has, for the next token of each block, when the block's grant was requested.
	fetched map[lockapi.Token]int64
}

// run locks with one client after another, until ctx ends.
func (c *cacher) run(ctx context.Context) {
	for wait.For(ctx, nil, c.upTo(restMax/4)) {
		client, closed, err := c.open(ctx, lockapi.Options{TTL: c.ttl})
		if err != nil {
			continue
		}
		c.client = client
		c.stats = lockapi.CacheStats{}
		c.fetched = make(map[lockapi.Token]int64)
		life, end := context.WithTimeout(ctx, lifeMin+c.upTo(lifeMin))
		var watching sync.WaitGroup
		for _, name := range c.quiet {
			watching.Go(func() { c.watchRecalls(life, name) })
		}
		for wait.For(life, nil, c.upTo(restMax)) {
			c.burst(life)
		}
		watching.Wait()
		end()
		closing, done := context.WithTimeout(context.WithoutCancel(ctx), ttl)
		_ = client.Close(closing) // otherwise its session expires
		done()
		closed()
	}
}

func (c *cacher) upTo(d time.Duration) time.Duration { return time.Duration(c.rng.Int64N(int64(d))) }

// A cachedRequest says how a cacher asks for a lock.
type cachedRequest struct {
	name        string
	shared, try bool
	keepFor     time.Duration
}

// burst takes one lock repeatedly, until an acquire fails.
func (c *cacher) burst(ctx context.Context) {
	q := cachedRequest{name: c.quiet[c.rng.IntN(len(c.quiet))], shared: c.rng.IntN(3) == 0, keepFor: time.Minute}
	if len(c.busy) > 0 && c.rng.IntN(12) == 0 {
		q.name = c.busy[c.rng.IntN(len(c.busy))]
	}
	if c.rng.IntN(8) == 0 {
		q.keepFor = restMax / 2 // it expires while the client rests
	}
	for n := range 1 + c.rng.IntN(burstMax) {
		if n > 2 && c.pause != nil {
			c.pause()
		}
		q.try = c.rng.IntN(2) == 0
		t, grant := c.acquire(ctx, q)
		if grant == nil {
			return
		}
		if c.observe(&t, grant) && t.Local {
			c.work(ctx, q, &t, grant)
		}
		c.release(ctx, t, grant)
		if n > 0 && !t.Local && c.rng.IntN(2) == 0 {
			return // others want it
		}
	}
}

// acquire makes one attempt. If it fails, it records that and returns no grant.
func (c *cacher) acquire(ctx context.Context, q cachedRequest) (history.Attempt, *lockapi.Grant) {
	lock := c.client.RWMutex(q.name).WithCache(q.keepFor)
	acquire := lock.Acquire
	switch {
	case q.shared && q.try:
		acquire = lock.TryRAcquire
	case q.shared:
		acquire = lock.RAcquire
	case q.try:
		acquire = lock.TryAcquire
	}
	ctx, done := context.WithTimeout(ctx, cachedWait)
	defer done()
	t := history.Attempt{
		Hold: history.Hold{Client: c.number, Name: q.name},
		By:   c.by, Shared: q.shared, TTL: int64(c.ttl), Requested: history.HostClock(),
	}
	grant, err := acquire(ctx)
	before := c.stats
	c.stats = c.client.CacheStats()
	t.Local, t.Recalls = c.stats.LocalAcquires > before.LocalAcquires, int(c.stats.Recalls-before.Recalls)
	if err != nil {
		t.Refused, t.Left = q.try && errors.Is(err, lockapi.ErrNotAcquired), history.HostClock()
		c.recordAttempt(t)
		return t, nil
	}
	t.Token = uint64(grant.Token)
	fetched := t.Requested
	if t.Local {
		t.Fetched, fetched = c.fetched[grant.Token], c.fetched[grant.Token]
		delete(c.fetched, grant.Token)
	}
	c.fetched[grant.Token+1] = fetched
	return t, grant
}

// observe extends a hold's interval to now if its grant is valid, and reports whether it is.
func (*cacher) observe(t *history.Attempt, grant *lockapi.Grant) bool {
	now := history.HostClock() // before the check, so that the recorded lease never exceeds the real one
	if !grant.Valid() {
		return false
	}
	if t.From == 0 {
		t.From = now
	}
	t.To = now
	return true
}

// work continues a local hold: usually for a few milliseconds, and rarely until it has become an
// ordinary one.
func (c *cacher) work(ctx context.Context, q cachedRequest, t *history.Attempt, grant *lockapi.Grant) {
	lasts := c.upTo(5 * time.Millisecond)
	switch n := c.rng.IntN(400); {
	case n == 0:
		lasts = ttl + c.upTo(ttl)
	case n < 5: // the client must exclude itself too
		q.try, q.shared = true, c.rng.IntN(2) == 0
		if second, other := c.acquire(ctx, q); other != nil {
			c.observe(&second, other)
			c.observe(t, grant)
			c.release(ctx, second, other)
		}
	case n < 200 && c.pause != nil:
		c.pause()
	}
	for end := t.From + int64(lasts); c.observe(t, grant) && t.To < end && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
}

// release ends a hold and records it.
func (c *cacher) release(ctx context.Context, t history.Attempt, grant *lockapi.Grant) {
	ctx, done := context.WithTimeout(ctx, lateFor)
	defer done()
	_ = grant.Release(ctx) // the client retries in the background
	t.Left = history.HostClock()
	c.recordAttempt(t)
}
