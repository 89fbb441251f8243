package rpc

import (
	"context"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A machine is the in-memory backend without its optional methods. It counts what reaches it, and a
// test can make commands fail or delay their responses.
type machine struct {
	backend.Backend

	mu          sync.Mutex                 // guards the fields below
	fault       func(c *api.Command) error // if not nil, returns the error of a command, or nil to run it
	holding     bool
	held        []func() // delayed responses
	seen        map[api.Op]int
	subscribers map[api.SessionID]int
}

func newMachine() *machine {
	return &machine{Backend: mem.New(), seen: make(map[api.Op]int), subscribers: make(map[api.SessionID]int)}
}

// injected returns the error that the test has chosen for c, if any. mu must be held.
func (m *machine) injected(c api.Command) error {
	if m.fault == nil {
		return nil
	}
	return m.fault(&c)
}

// run applies c and returns its response.
func (m *machine) run(c api.Command) (api.Result, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen[c.Op]++
	if err := m.injected(c); err != nil {
		return api.Result{}, err
	}
	return m.Backend.Do(context.Background(), c)
}

func (m *machine) Do(ctx context.Context, c api.Command) (api.Result, error) {
	responded := make(chan struct{})
	var r api.Result
	var err error
	m.submit(c, func(got api.Result, failed error) {
		r, err = got, failed
		close(responded)
	})
	select {
	case <-responded:
		return r, err
	case <-ctx.Done():
		return api.Result{}, lockapi.ErrUnknown
	}
}

func (m *machine) submit(c api.Command, respond func(api.Result, error)) {
	r, err := m.run(c)
	m.mu.Lock()
	if m.holding {
		m.held = append(m.held, func() { respond(r, err) })
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	respond(r, err)
}

// hold delays responses until release.
func (m *machine) hold() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holding = true
}

func (m *machine) release() {
	m.mu.Lock()
	held := m.held
	m.held, m.holding = nil, false
	m.mu.Unlock()
	for _, respond := range held {
		respond()
	}
}

func (m *machine) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen[api.OpAttach]++
	if err := m.injected(api.Command{Op: api.OpAttach, Session: a.Session}); err != nil {
		return nil, err
	}
	events, err := m.Backend.Attach(ctx, a)
	if err != nil {
		return nil, err
	}
	m.subscribers[a.Session]++
	relayed := make(chan api.Outcome, 1000)
	go m.relay(a.Session, events, relayed)
	return relayed, nil
}

// relay passes on a subscription's events, in order to notice its end.
func (m *machine) relay(id api.SessionID, from <-chan api.Outcome, to chan<- api.Outcome) {
	for o := range from {
		to <- o
	}
	close(to)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subscribers[id]--
}

// subscriptions returns how many subscriptions receive the events of a session.
func (m *machine) subscriptions(id api.SessionID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.subscribers[id]
}

func (m *machine) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.injected(api.Command{Op: api.OpRead}); err != nil {
		return backend.View{}, err
	}
	return m.Backend.Inspect(ctx, q)
}

// reached returns how many commands of one kind have reached the state machine.
func (m *machine) reached(op api.Op) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seen[op]
}

// asyncMachine is a machine that has the optional Submit method.
type asyncMachine struct{ *machine }

func (f asyncMachine) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	f.submit(c, func(r api.Result, err error) { respond(c.Key(), r, err) })
}
