package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

// Leases is a Load for a service without sessions, in which each lock has its own TTL. It needs one
// function instead of a Backend.
//
// Clients try to acquire, hold briefly or past the TTL, renew if they can, exit without releasing,
// and release twice or after losing the lock. A Backend could not exercise the last case, because
// it knows that a session has ended before it sends the request.
//
// The history models each lock as a session that opens with the TTL, acquires and releases. All
// fields except Lock are optional.
type Leases struct {
	// Lock tries to acquire the lock for at least ttl, counted from the call. It returns:
	//
	//   - lockapi.ErrNotAcquired if the lock was held. Without Wait, the checker verifies that it
	//     could have been.
	//   - lockapi.ErrUnavailable if it definitely was not acquired for another reason.
	//   - Any other error, such as a timeout, if it might have been acquired.
	Lock func(ctx context.Context, name string, ttl time.Duration) (Lease, error)

	Seed    uint64
	Clients int           // default 8
	Time    time.Duration // default 10 s
	TTL     time.Duration // per lock; default 1 s
	Timeout time.Duration // per call; default 2 s
	Wait    time.Duration // how long Lock waits in a queue; 0 if it only tries
	Names   []string      // default two names; rotated every two TTLs (see Load.RenameEvery)

	record   *history.Recorder
	sessions atomic.Uint64 // attempts so far
}

// A Lease is an acquired lock.
type Lease struct {
	// Token is higher than all earlier tokens, or 0 if the service has none.
	Token uint64
	// Unlock releases this lock and no other. It can be called repeatedly, and after the TTL. It
	// returns nil if the lock was still held, lockapi.ErrNotHeld if it was not,
	// lockapi.ErrUnavailable if the call had no effect, and any other error if the outcome is
	// unknown. A service that does not report whether the lock was held returns ErrUnknown.
	Unlock func(ctx context.Context) error
	// Renew restarts the TTL from the time of the call, and returns the same errors as Unlock. It
	// is nil if the service cannot renew.
	Renew func(ctx context.Context) error
}

// Run runs the clients until Time has elapsed or ctx ends.
func (l *Leases) Run(ctx context.Context, record *history.Recorder) {
	l.record = record
	l.setDefaults()
	ctx, cancel := context.WithTimeout(ctx, l.Time)
	defer cancel()
	var running sync.WaitGroup
	for i := range l.Clients {
		c := &leaseClient{Leases: l, number: i + 1, rng: rand.New(rand.NewPCG(l.Seed, uint64(i)))}
		running.Go(func() {
			for ; ctx.Err() == nil; c.number += l.Clients {
				for c.tryOnce(ctx) {
				}
				// Back off. Otherwise an outage produces so many unknown outcomes that the search
				// times out.
				wait.For(ctx, nil, l.TTL/4)
			}
		})
	}
	running.Wait()
}

func (l *Leases) setDefaults() {
	if l.Clients == 0 {
		l.Clients = 8
	}
	if l.Time == 0 {
		l.Time = 10 * time.Second
	}
	if l.TTL == 0 {
		l.TTL = time.Second
	}
	if l.Timeout == 0 {
		l.Timeout = 2 * time.Second
	}
	if len(l.Names) == 0 {
		l.Names = []string{"a", "b"}
	}
}

// A leaseClient is one client. It takes a new number after an unknown outcome and after a simulated
// crash.
type leaseClient struct {
	*Leases
	number int
	rng    *rand.Rand
}

// call records a call with its outcome. lost is the code for ErrNotHeld.
func (c *leaseClient) call(
	ctx context.Context, o history.Op, lost string, call func(context.Context, *history.Op) error,
) (err error, known bool) {
	o.Client = c.number
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	op := c.record.Call(o)
	switch err = call(ctx, op); {
	case err == nil:
		c.record.Return(op, history.OK, "")
	case errors.Is(err, lockapi.ErrUnknown):
		c.record.Return(op, history.Unknown, "")
		return err, false
	case errors.Is(err, lockapi.ErrNotAcquired):
		c.record.Return(op, history.Fail, history.Busy)
	case errors.Is(err, lockapi.ErrNotHeld):
		c.record.Return(op, history.Fail, lost)
	case errors.Is(err, lockapi.ErrUnavailable):
		c.record.Return(op, history.Fail, history.Unavailable)
	default:
		c.record.Return(op, history.Unknown, "")
		return err, false
	}
	return err, true
}

// tryOnce runs one lock from acquire to release. It returns false if the client must be replaced.
func (c *leaseClient) tryOnce(ctx context.Context) (alive bool) {
	if ctx.Err() != nil {
		return false
	}
	round := c.record.Now() / int64(2*c.TTL)
	name := fmt.Sprintf("%s/%d", c.Names[c.rng.IntN(len(c.Names))], round)
	session := c.sessions.Add(1)
	var lease Lease
	// The session opens before the acquire, because its TTL counts from that call.
	_, _ = c.call(ctx, history.Op{Kind: history.Open, Session: session, TTL: int64(c.TTL)}, "",
		func(context.Context, *history.Op) error { return nil })
	try := history.Op{
		Kind: history.Acquire, Session: session, Wait: int64(c.Wait),
		Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	}
	err, known := c.call(ctx, try, history.Unavailable, func(ctx context.Context, o *history.Op) (err error) {
		if lease, err = c.Lock(ctx, name, c.TTL); err == nil {
			o.Grant = session
			if lease.Token != 0 {
				o.Tokens = []uint64{lease.Token}
			}
		}
		return err
	})
	switch {
	case !known:
		return false
	case err != nil:
		wait.For(ctx, nil, time.Duration(c.rng.IntN(20))*time.Millisecond)
		return true
	default:
		return c.hold(ctx, session, lease)
	}
}

// hold uses an acquired lock and releases it.
func (c *leaseClient) hold(ctx context.Context, session uint64, lease Lease) (alive bool) {
	if c.rng.IntN(2) == 0 {
		wait.For(ctx, nil, time.Duration(c.rng.IntN(10))*time.Millisecond)
	}
	switch n := c.rng.IntN(100); {
	case n < 2: // a crash
		return false
	case n < 8 && lease.Renew != nil:
		if !c.renew(ctx, session, lease) {
			return false
		}
	case n < 12: // a late release
		wait.For(ctx, nil, c.TTL*time.Duration(50+c.rng.IntN(150))/100)
	}
	lost := history.NoSession // it expired
	for range 1 + c.rng.IntN(10)/9 {
		release := history.Op{Kind: history.Release, Session: session, Grant: session}
		err, known := c.call(ctx, release, lost, func(ctx context.Context, _ *history.Op) error { return lease.Unlock(ctx) })
		if !known {
			return false
		}
		if err == nil {
			lost = history.NotHeld // it was released
		}
	}
	return true
}

// renew holds a lock across a few renewals, some of which are late. A single renewal is not enough:
// if the service ignored it, a grace period after the TTL could hide that.
func (c *leaseClient) renew(ctx context.Context, session uint64, lease Lease) (alive bool) {
	pause := func() { wait.For(ctx, nil, c.TTL*time.Duration(c.rng.IntN(120))/100) }
	pause()
	for range 1 + c.rng.IntN(5) {
		renew := history.Op{Kind: history.Renew, Session: session}
		err, known := c.call(ctx, renew, history.NoSession,
			func(ctx context.Context, _ *history.Op) error { return lease.Renew(ctx) })
		if !known {
			return false
		}
		pause()
		if err != nil {
			break
		}
	}
	return true
}
