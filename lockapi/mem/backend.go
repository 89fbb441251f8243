package mem

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
	inner "github.com/lockd-io/lockd/lockapi/internal/machine"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
)

// A machine is a state machine and the backends that share it. A timer applies an empty entry at
// each deadline, so sessions and waits expire without further commands. While it has no open
// Backend, nothing runs, but its time still advances.
type machine struct {
	mu    inner.Mutex // guards the fields below
	inner *inner.Machine
	users map[*Backend]struct{} // open backends

	changes  feed.Feed
	floorDue api.Instant // when an entry needs a new floor
}

func newMachine() *machine {
	start, m := time.Now(), &machine{users: make(map[*Backend]struct{})}
	m.inner = inner.New(&m.mu, func() time.Duration { return time.Since(start) }, func() { m.apply() })
	m.inner.State = newState()
	//fault:mem-ignores-clock skip
	m.inner.Floor = m.nextFloor
	m.inner.State.Watch(true)
	m.inner.State.RecordRefusals()
	return m
}

// apply applies an entry with at most one command and delivers its events. mu is held.
func (m *machine) apply(command ...api.Command) api.Result {
	response, events := m.inner.Apply(command...)
	//fault:mem-repeats-tokens skip
	noteToken(m.inner.State.LastToken())
	m.changes.Add(m.inner.State.Applied(), m.inner.State.Changes())
	for i := range events {
		for b := range m.users {
			b.readers.Deliver(&events[i])
		}
	}
	return response.Result
}

// Backend is one user of a state machine. It implements backend.Backend.
type Backend struct {
	machine *machine
	readers delivery.Table
	open    context.Context // canceled by Close
	end     context.CancelFunc
}

var _ backend.Backend = (*Backend)(nil)

// New returns a backend with a new state machine.
func New() *Backend { return newMachine().backend() }

// Another returns another backend that shares b's state machine, like a second process.
func (b *Backend) Another() *Backend { return b.machine.backend() }

func (m *machine) backend() *Backend {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := &Backend{machine: m}
	b.open, b.end = context.WithCancel(context.Background())
	m.users[b] = struct{}{}
	m.inner.Run(true)
	return b
}

// Do implements backend.Backend. It never blocks and never returns ErrUnknown: after an error, the
// command had no effect.
func (b *Backend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, fmt.Errorf("mem: %w: %w", backend.ErrUnavailable, err)
	}
	return b.do(c)
}

// Submit is Do with a callback. It calls respond exactly once, before returning.
func (b *Backend) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	r, err := b.do(c)
	respond(c.Key(), r, err)
}

// DoAfterLoss is Do for a service that has lost its jobs' history at some time, as a new fleet has.
// It exists for package locktest.
//
// Experimental: it can change or be removed in a minor release.
func (b *Backend) DoAfterLoss(c api.Command, lost api.WallTime) (api.Result, error) {
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	explain := schedule.CloseLost(&c, lost)
	r, err := b.doAdmitted(c)
	if explain != nil {
		r = explain(r)
	}
	return r, err
}

func (b *Backend) do(c api.Command) (api.Result, error) {
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	return b.doAdmitted(c)
}

func (b *Backend) doAdmitted(c api.Command) (api.Result, error) {
	m := b.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.users[b]; !open {
		return api.Result{}, fmt.Errorf("mem: %w", backend.ErrClosed)
	}
	return m.apply(c), nil
}

// Attach implements backend.Backend.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return b.readers.Attach(ctx, a, b.Do)
}

// Inspect implements backend.Backend. It returns the latest state, even if q.Stale is set.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if _, err := b.Do(ctx, api.Command{Op: api.OpRead}); err != nil {
		return backend.View{}, err
	}
	b.machine.mu.Lock()
	defer b.machine.mu.Unlock()
	return query.Run(q, b.machine.inner.State.Peek(), backend.HostClock)
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() capability.Set {
	return capability.Set{
		Backend: "mem", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true, MinHold: true,
		Deadlocks:   true,
		Conversions: true, Choice: true, Resizing: true, Values: true, Jobs: true, Events: true,
		Recalls: true, Detach: true, Tokens: capability.TokensInSequence,
		Survives: capability.SurvivesClient,
	}
}

// Close implements backend.Backend. Other backends that share the state machine stay open.
func (b *Backend) Close() error {
	m := b.machine
	m.mu.Lock()
	delete(m.users, b)
	m.inner.Run(len(m.users) > 0)
	m.mu.Unlock()
	b.end()
	b.readers.Close()
	return nil
}
