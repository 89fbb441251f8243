package redis

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
	"github.com/lockd-io/lockd/lockapi/plumbing/redisurl"
)

// Backend is one process's connection to the locks in Redis. It implements backend.Backend.
type Backend struct {
	servers       *redisurl.Servers // owns the masters' clients
	masters       masters
	subscriptions []*subscription // one per master
	process       string          // random ID, included in all values
	ctx           context.Context // canceled by Close
	cancel        func()
	now           func() time.Duration // includes system suspend, like key TTLs
	asked         atomic.Uint64        // number of acquires sent to Redis
	listen        sync.Once            // subscribes to handoffs to this process
	trouble       trouble.Log
	warnOfData    sync.Once // see noteForeign

	mu        machine.Mutex // guards the fields below; never held during a request to Redis
	machine   *machine.Machine
	readers   delivery.Table
	withdrawn machine.Withdrawals
	sessions  map[api.SessionID]*session
	names     map[string]*name
	gates     map[string]*acquire
	positions map[string]*acquire // by ID, if it holds a name or can be handed one
	grants    map[api.GrantID]*acquire
	arrivals  uint64       // number of acquires that have had to wait
	returning []*localHold // to be released in Redis by flush
	returned  chan struct{}
	endings   map[api.SessionID]*ending
}

var _ interface {
	backend.Backend
	Stalled(name string) error // by which a client and the bridge recognize an external store
} = (*Backend)(nil)

func newBackend(m masters, servers *redisurl.Servers, now func() time.Duration) *Backend {
	ctx, cancel := context.WithCancel(context.Background())
	b := &Backend{
		servers: servers, masters: m, process: rand.Text(), ctx: ctx, cancel: cancel, now: now,
		sessions: make(map[api.SessionID]*session),
		names:    make(map[string]*name), gates: make(map[string]*acquire), positions: make(map[string]*acquire),
		grants: make(map[api.GrantID]*acquire), endings: make(map[api.SessionID]*ending),
	}
	b.machine = machine.New(&b.mu, b.now, func() {
		b.apply()
		b.flush()
	})
	b.machine.Idle = pipelineMax // each call in a pipeline occupies a goroutine
	b.machine.State.Watch(true)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.machine.OpenOwn()
	b.machine.Go(func() { b.trouble.LogOutages(ctx, "Redis") })
	for i, s := range m {
		s.index = i
		n := newSubscription(s)
		b.subscriptions = append(b.subscriptions, n)
		b.machine.Go(func() { n.run(ctx, b.onMessage) })
	}
	return b
}

// Do implements backend.Backend.
func (b *Backend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, fmt.Errorf("redis: %w: %w", backend.ErrUnavailable, err)
	}
	backend.Admit(&c, backend.NoJobs, backend.HostClock)
	minHold := time.Duration(c.MinHold)
	if minHold != 0 { // enforced by Redis, not by the state machine
		if refusal := c.Validate(api.LevelLatest); refusal.Status != 0 {
			return refusal, nil
		}
		c.MinHold = 0
	}
	nested := c.Op == api.OpAcquire && len(c.Within) > 0 && !c.Detect
	if nested { // the state machine has only gates, and so no use for it
		c.Within = nil
	}
	valid := b.machine.State.Validate(&c).Status == 0
	switch {
	case c.Session == b.machine.Own():
		return api.Result{Status: api.StatusSessionGone}, nil
	case c.Op == api.OpStore, valid && !b.supports(&c):
		return api.Result{Status: api.StatusLevel}, nil
	case valid && c.Op == api.OpAcquire:
		return b.acquire(ctx, c, minHold, nested)
	}
	return b.execute(ctx, c)
}

// supports reports whether the servers can execute a valid command.
func (b *Backend) supports(c *api.Command) bool {
	has := b.Capabilities()
	for i := range c.Specs {
		if c.Op != api.OpAcquire {
			break
		}
		if c.Specs[i].Kind == api.KindSemaphore && !has.Semaphores {
			return false
		}
		if !has.Atomic && slotOf(b.masters[0].prefix+c.Specs[i].Name) != slotOf(b.masters[0].prefix+c.Specs[0].Name) {
			return false
		}
	}
	return c.Behalf == api.BehalfSelf
}

// execute applies a command to the state machine, and waits until Redis has released the holds that
// it ended.
func (b *Backend) execute(ctx context.Context, c api.Command) (api.Result, error) {
	id := c.Session
	if c.Op == api.OpClose {
		id = 0 // its keys need no renewal
	}
	if err := b.lockVerified(ctx, id, &c); err != nil {
		return api.Result{}, b.failure(err)
	}
	response := b.apply(c)
	if c.Op == api.OpOpen && response.Status == api.StatusOK && b.sessions[response.Session] == nil {
		b.sessions[response.Session] = newSession(response.Session, &c)
	}
	if s := b.sessions[c.Session]; s != nil && c.Op == api.OpAbandon && response.Status == api.StatusOK {
		if a := s.acquires[c.Target]; a != nil && !a.accepted { // the state machine has yet to see it
			b.withdraw(a)
		}
	}
	b.prune(&c)
	awaited := b.confirmationOf(&c, b.flush())
	b.mu.Unlock()
	return b.confirm(ctx, response, awaited)
}

// Attach implements backend.Backend.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return b.readers.Attach(ctx, a, b.Do)
}

// Capabilities implements backend.Backend. Grants are lost with Redis's memory and may be lost in a
// failover: see the package comment.
func (b *Backend) Capabilities() capability.Set {
	c := capability.Set{
		Backend: "redis", Fencing: true, Shared: true, Expiry: true, MinHold: true, Survives: capability.SurvivesClient,
	}
	c.Semaphores = len(b.masters) == 1 // three holders could each get one of two permits on a quorum
	c.Atomic = !b.masters[0].spread
	switch {
	case b.masters[0].spread: // each slot has its own counter
		c.Tokens = capability.TokensPerName
	case len(b.masters) > 1: // concurrent acquires of two names can choose the same token
		c.Tokens = capability.TokensAcrossNames
	default:
		c.Tokens = capability.TokensInSequence
	}
	return c
}

// Close implements backend.Backend. The keys of open sessions remain until they expire.
func (b *Backend) Close() error {
	b.mu.Lock()
	first := b.ctx.Err() == nil
	b.cancel()
	b.machine.Run(false)
	b.mu.Unlock()
	b.readers.Close()
	var err error
	if first {
		for _, s := range b.masters {
			s.cancel()
		}
		err = b.servers.Close()
	}
	b.machine.Wait()
	return err
}
