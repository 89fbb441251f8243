package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	ttl = 3 * time.Second // of locks and sessions that have one
	// resendAfter is how long a client waits for a response before it retries on another node.
	// lockd guarantees that the first attempt has no effect after that (S28).
	resendAfter = 3 * time.Second
	// lateFor is how long the first attempt of a request might still get a response.
	lateFor = 20 * time.Second
	never   = math.MaxInt64
)

// A locker tries once or waits until ctx ends. An error means only that the client does not hold
// the lock as far as it knows.
type locker func(ctx context.Context, c *client, name string) (*hold, error)

// A way is one client's method of locking in one protocol.
type way struct {
	name string
	lock locker
	ttl  time.Duration // of its lockapi session; 0 for the usual one
	on   scope
	off  bool // this run lacks what it needs
	// begin, if not nil, prepares the client to request a lock.
	begin func(ctx context.Context, c *client) error
}

// A scope says which locks a way can use.
type scope int

const (
	busy          scope = iota // the busy names
	languagesOnly              // only languagesLock
	busyAndQuiet               // the quiet names as often as the others
	pairOnly                   // a lock that is named after the way
)

// A hold is a client's view of a lock that it was granted.
type hold struct {
	name  string // "" for the requested lock
	token uint64
	// revision means that token is an etcd revision.
	revision bool
	// until is when the local lease expires, or never if the lock has no expiry.
	until int64
	// valid, if not nil, replaces until and reports whether the local lease is still valid.
	valid func() bool
	// lasts, if not 0, limits how long the client works.
	lasts time.Duration
	// reaction is how far valid may lag.
	reaction int64
	// renew, if not nil, is called periodically and can extend until.
	renew func(ctx context.Context)
	// release retries until it gets a response or times out. Its ctx outlives the run.
	release       func(ctx context.Context)
	unconditional bool     // release ends the lock regardless of its holder
	replay        replayer // nil if the protocol cannot name an ended hold
	// from and to, if not 0, bound a local lease that has already ended.
	from, to int64
}

// validAt reports whether the client considers its lease valid at the given time.
func (h *hold) validAt(at int64) bool {
	if h.valid != nil {
		return h.valid()
	}
	return at < h.until
}

// A wayState is what a client keeps between locks. A way uses at most one of the fields.
type wayState struct {
	native    *lockapi.Client
	linked    *linkedClient
	embedded  *embeddedNode
	web       *webSessionState
	etcdLease string
}

type client struct {
	*world
	number int
	name   string // the lock that it wants or holds
	way    way
	rng    *rand.Rand
	// session is the way's state between locks.
	session wayState
	// sessionID is the last lockapi session that it has recorded.
	sessionID uint64
	// backend, if not nil, is its connection to the cluster.
	backend *remote.Backend
	// resent means that a delayed duplicate might still arrive. The client then stays on the same
	// lock.
	resent bool
	// current is the attempt in progress. The checker assumes that the client waits for that lock
	// throughout, and reports it if later arrivals overtake it. A way that waits for anything else
	// first must therefore call request afterwards. One that has given up must return, and can
	// set backOff to delay the next attempt.
	current history.Attempt
	backOff time.Duration
	// nextVisit is when it next requests a quiet lock.
	nextVisit int64
}

// visitEvery is the mean interval at which a client requests a quiet lock, unless it is waiting
// for a busy one. That usually leaves a quiet lock free.
const visitEvery = 4 * time.Second

// nextName returns the lock to request next: one of names, or now and then a quiet one.
func (c *client) nextName(names []string) string {
	if now := history.HostClock(); now > c.nextVisit && len(c.quiet) > 0 && c.way.on != pairOnly {
		due := c.nextVisit > 0
		c.nextVisit = now + c.rng.Int64N(2*int64(visitEvery))
		if due {
			names = c.quiet
		}
	}
	return names[c.rng.IntN(len(names))]
}

// run repeatedly takes locks. It rests after holding one, because some clients only try and never
// queue.
func (c *client) run(ctx context.Context) {
	for names := c.namesFor(c.way); ctx.Err() == nil; {
		rest := 100 * time.Millisecond
		if c.way.begin != nil && c.way.begin(ctx, c) != nil {
			wait.For(ctx, nil, rest)
			continue
		}
		if !c.resent {
			c.name = c.nextName(names)
		}
		if c.attempt(ctx) && !c.resent && c.rng.IntN(3) > 0 && c.way.on != pairOnly {
			rest = ttl / 2
		}
		wait.For(ctx, nil, c.backOff+time.Duration(c.rng.Int64N(int64(rest))))
		c.backOff = 0
	}
	if c.backend != nil {
		_ = c.backend.Close() // as if its process had exited: the session is left to expire
	}
}

// request starts the current attempt over, as a request for name. It returns the time.
func (c *client) request(name string) int64 {
	c.current = history.Attempt{
		Hold: history.Hold{Client: c.number, Name: name},
		By:   c.way.name, TTL: int64(cmp.Or(c.way.ttl, ttl)), Requested: history.HostClock(),
	}
	return c.current.Requested
}

// attempt makes one acquire, through to the release, and reports whether the client held the lock.
func (c *client) attempt(ctx context.Context) bool {
	c.request(c.name)
	t := &c.current
	h, err := c.way.lock(ctx, c, c.name)
	if errors.Is(err, errNoRequest) {
		return false
	}
	defer func() {
		t.Left = history.HostClock()
		c.recordAttempt(*t)
	}()
	if err != nil {
		return false
	}
	if h.name != "" {
		t.Name = h.name
	}
	t.Token = h.token
	t.NoExpiry = h.until == never && h.valid == nil
	t.Unconditional = h.unconditional
	t.Revision = h.revision
	if h.to > 0 {
		t.From, t.To = h.from, h.to
		return true
	}
	c.work(ctx, h, t)
	over, done := context.WithTimeout(context.WithoutCancel(ctx), lateFor)
	defer done()
	h.release(over)
	c.keepForReplay(h)
	return true
}

// workTime returns how long to hold a lock: usually briefly, sometimes for longer than its TTL.
func (c *client) workTime(lasts time.Duration) time.Duration {
	if c.way.on == pairOnly { // the lock is nearly always held, and often changes hands
		lasts = ttl / 6
	}
	if lasts == 0 && (c.resent || c.rng.IntN(12) == 0) {
		lasts = 2 * ttl
	}
	c.resent = false
	return lasts/2 + time.Duration(c.rng.Int64N(int64(max(lasts/2, 30*time.Millisecond))))
}

// work holds the lock and records its local lease. It reads the clock before each check, so the
// recorded lease never exceeds the real one.
func (c *client) work(ctx context.Context, h *hold, t *history.Attempt) {
	now := history.HostClock()
	end, renewed := now+int64(c.workTime(h.lasts)), now
	for ; ctx.Err() == nil; now = history.HostClock() {
		if !h.validAt(now) {
			return
		}
		if t.From == 0 {
			t.From = now
		}
		t.To = max(t.From, now-h.reaction)
		if now > c.workUntil(end, t) {
			return
		}
		if h.renew != nil && now > renewed+int64(ttl/3) {
			h.renew(ctx)
			renewed = now
		}
		time.Sleep(time.Millisecond)
	}
}
