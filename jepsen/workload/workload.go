// Package workload runs clients that use a lock service in difficult ways, and records
// what they are answered. It needs only a backend.Backend, so that it can test any
// service that implements it.
//
// Clients contend for few names in every mode, let sessions expire, withdraw acquires,
// and leave without releasing. Some stay with their node. The others choose a node at
// random before each operation, and send one command in eight to two nodes at once.
// Each has one operation in flight, and after an operation with an unknown outcome it
// becomes another client, with another session.
package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Load says what clients do, and for how long.
type Load struct {
	Seed    uint64
	Clients int
	Time    time.Duration
	TTL     time.Duration // of sessions: half as long to twice as long
	Wait    time.Duration // of acquires that wait
	Timeout time.Duration // after which a client gives up waiting for an answer
	Names   []Name
	// RenameEvery is how often the clients change to new names: an order of a few
	// thousand operations of one name can be found, one of a million cannot.
	RenameEvery time.Duration
	// Rest is how long clients rest after each operation, on average. They do it now and
	// then, after a burst. A service that answers in microseconds would fill the history.
	Rest time.Duration
	// Backends are the ways to the service: each client starts with one of them.
	Backends []backend.Backend
	// Pinned is the number of clients that stay with their backend.
	Pinned int

	record    *history.Recorder
	running   sync.WaitGroup
	lastGrant atomic.Uint64 // the grant that was given last; 0 if none was

	mu   sync.Mutex // guards errs
	errs []error
}

// A Name is a lock that clients want.
type Name struct {
	Name     string
	Shared   bool     // it is also wanted shared
	Limit    int      // of a semaphore; 0 for a lock
	Together []string // names that are sometimes wanted with it
}

// Workloads returns the names of the workloads.
func Workloads() []string {
	return []string{"mutex", "rwlock", "semaphore", "all", "mixed", EngineName}
}

// EngineName is the workload that runs an Engine, not a Load.
const EngineName = "engine"

// Names returns the names that a workload uses, with a prefix, or nil if there is no
// such workload.
func Names(workload, prefix string) []Name {
	a, b, c, s := prefix+"a", prefix+"b", prefix+"c", prefix+"s"
	switch workload {
	case "mutex":
		return []Name{{Name: a}, {Name: b}}
	case "rwlock":
		return []Name{{Name: a, Shared: true}, {Name: b, Shared: true}}
	case "semaphore":
		return []Name{{Name: s, Limit: 3}}
	case "all":
		return []Name{{Name: a, Together: []string{b, c}}, {Name: b, Together: []string{c}}, {Name: c}}
	case "mixed":
		return []Name{{Name: a, Shared: true, Together: []string{b, s}}, {Name: b}, {Name: c, Shared: true}, {Name: s, Limit: 3}}
	default:
		return nil
	}
}

// Run runs the clients until the time is up or ctx ends. The error lists commands that
// had two answers, which a history cannot show.
func (l *Load) Run(ctx context.Context, record *history.Recorder) error {
	l.record = record
	ctx, cancel := context.WithTimeout(ctx, l.Time)
	defer cancel()
	for i := range l.Clients {
		c := &client{
			load: l, number: i + 1, rng: rand.New(rand.NewPCG(l.Seed, uint64(i))),
			backends: l.Backends, index: i % len(l.Backends), pinned: i < l.Pinned, stores: l.Backends[0].Capabilities().Values,
		}
		l.running.Go(func() { c.run(ctx) })
	}
	l.running.Wait()
	return errors.Join(l.errs...)
}

// A client is one user of the service.
type client struct {
	load     *Load
	number   int // it grows by Load.Clients when the client becomes another
	rng      *rand.Rand
	backends []backend.Backend
	index    int
	pinned   bool
	stores   bool // the service has values of locks
}

func (c *client) backend() backend.Backend { return c.backends[c.index] }

// switchBackend chooses a backend at random, unless the client is pinned.
func (c *client) switchBackend() {
	if !c.pinned {
		c.index = c.rng.IntN(len(c.backends))
	}
}

// sendsTwice reports whether to send the next command to two backends.
func (c *client) sendsTwice() bool { return !c.pinned && c.rng.IntN(8) == 0 }

// sessionsExpire reports whether the service ends the sessions of clients that disappear.
func (c *client) sessionsExpire() bool { return c.backend().Capabilities().Expiry }

func (c *client) fail(format string, args ...any) {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	c.load.errs = append(c.load.errs, fmt.Errorf(format, args...))
}

func (c *client) call(o history.Op) *history.Op {
	o.Client, o.Node = c.number, fmt.Sprint(c.index)
	return c.load.record.Call(o)
}

// record records the outcome of an operation, and reports whether it is known.
func (c *client) record(o *history.Op, r fsm.Result, err error) (known bool) {
	switch {
	case errors.Is(err, lockapi.ErrUnknown):
		c.load.record.Return(o, history.Unknown, "")
		return false
	case err != nil:
		c.load.record.Return(o, history.Fail, history.Unavailable)
	default:
		o.At = Position(r)
		status, code := Outcome(r.Status)
		c.load.record.Return(o, status, code)
	}
	return true
}

// run uses one session after the other.
func (c *client) run(ctx context.Context) {
	for ; ctx.Err() == nil; c.number += c.load.Clients {
		if s := c.open(ctx); s != nil {
			s.run(ctx)
			if !c.sessionsExpire() && !s.closed { // it would last as long as this process
				c.number += c.load.Clients // the last operation may be unanswered
				left, done := context.WithTimeout(context.WithoutCancel(ctx), c.load.Timeout)
				s.close(left)
				done()
			}
			s.stop()
			continue
		}
		select { // no node answered: try again
		case <-ctx.Done():
		case <-time.After(retryAfter):
		}
	}
}
