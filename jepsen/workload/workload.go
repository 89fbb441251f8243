// Package workload runs clients that stress a lock service, and records their history. It can test
// any service that implements backend.Backend.
//
// Clients contend for a few locks in every mode, let sessions expire, withdraw acquires, and exit
// without releasing. Some are pinned to a node. The rest choose a random node for each operation,
// and send one command in eight to two nodes concurrently. Each client has one operation in flight.
// After an unknown outcome it continues as a new client with a new session.
package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Load configures a run of clients.
type Load struct {
	Seed    uint64
	Clients int
	Time    time.Duration
	TTL     time.Duration // sessions use half to twice this
	Wait    time.Duration // for acquires that wait
	Timeout time.Duration // how long a client waits for a response
	Names   []Name
	// RenameEvery is how often the clients switch to new lock names, so that a hard search leaves
	// only a few operations undecided. 0 means never.
	RenameEvery time.Duration
	// Rest is the average pause per operation, which clients take after each burst. It keeps a very
	// fast service from flooding the history.
	Rest time.Duration
	// Backends are the connections to the service. Each client starts on one of them.
	Backends []backend.Backend
	// Pinned is the number of clients that never switch backends. On Redis and etcd, none does.
	Pinned int
	// Detach makes the clients also detach their grants, and resume, hand off and finish each
	// other's. The service must be at api.LevelParks.
	Detach bool

	record    *history.Recorder
	running   sync.WaitGroup
	lastGrant atomic.Uint64 // the most recent grant, or 0
	remains   remains
	tickets   tickets

	mu   sync.Mutex // guards errs
	errs []error
}

// A Name is a lock that clients contend for.
type Name struct {
	Name     string
	Shared   bool     // also acquired in shared mode
	Limit    int      // semaphore size; 0 for a lock
	Together []string // locks that are sometimes acquired with it
}

// Workloads returns the names of the workloads.
func Workloads() []string {
	return []string{"mutex", "rwlock", "semaphore", "all", "mixed", EngineName}
}

// EngineName is the workload that runs an Engine instead of a Load.
const EngineName = "engine"

// Names returns a workload's locks, with the given prefix, or nil if there is no such workload.
func Names(workload, prefix string) []Name {
	a := prefix + "a"
	b := prefix + "b"
	c := prefix + "c"
	s := prefix + "s"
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
		return []Name{{Name: a, Shared: true, Together: []string{b, s}}, {Name: b}, {Name: c, Shared: true},
			{Name: s, Limit: 3}}
	default:
		return nil
	}
}

// Run runs the clients until Time has elapsed or ctx ends. The error lists commands that got two
// different responses, which a history cannot show.
func (l *Load) Run(ctx context.Context, record *history.Recorder) error {
	l.record = record
	ctx, cancel := context.WithTimeout(ctx, l.Time)
	defer cancel()
	has := l.Backends[0].Capabilities()
	separate := has.Backend == "redis" || has.Backend == "etcd"
	for i := range l.Clients {
		c := &client{
			load: l, number: i + 1, rng: rand.New(rand.NewPCG(l.Seed, uint64(i))),
			backends: l.Backends, index: i % len(l.Backends), pinned: i < l.Pinned || separate,
			stores: has.Values, separate: separate,
		}
		l.running.Go(func() { c.run(ctx) })
	}
	l.running.Wait()
	l.remains.ended = time.Now()
	return errors.Join(l.errs...)
}

// A client is one user of the service.
type client struct {
	load     *Load
	number   int // grows by Load.Clients each time the client is replaced
	rng      *rand.Rand
	backends []backend.Backend
	index    int
	pinned   bool
	stores   bool // the service supports lock values
	// separate means that the backends share only the locks. Each runs its own state machine, so it
	// knows no other's sessions, and its log positions say nothing about the order of all calls.
	separate bool
}

// position returns the log position of a response, or nil if the backends have no common log.
func (c *client) position(r api.Result) *history.Position {
	if c.separate {
		return nil
	}
	return Position(r)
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
func (c *client) record(o *history.Op, r api.Result, err error) (known bool) {
	switch {
	case errors.Is(err, lockapi.ErrUnknown):
		c.load.record.Return(o, history.Unknown, "")
		return false
	case err != nil:
		c.load.record.Return(o, history.Fail, history.Unavailable)
	default:
		o.At, o.Disconnected = c.position(r), o.Kind == history.Acquire && r.Interrupted
		status, code := Outcome(r.Status)
		c.load.record.Return(o, status, code)
	}
	return true
}

// run uses a series of sessions until ctx ends.
func (c *client) run(ctx context.Context) {
	for ; ctx.Err() == nil; c.number += c.load.Clients {
		if s := c.open(ctx); s != nil {
			s.run(ctx)
			if !c.sessionsExpire() && !s.closed { // the session would last as long as this process
				c.number += c.load.Clients // the last operation might still be pending
				left, done := context.WithTimeout(context.WithoutCancel(ctx), c.load.Timeout)
				s.close(left)
				done()
			}
			s.stop()
			if !s.closed {
				c.load.remains.addSession(s)
			}
			continue
		}
		select { // no node responded: retry
		case <-ctx.Done():
		case <-time.After(retryAfter):
		}
	}
}
