package rpc

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// machine is a backend for these tests: one fsm.State with a mutex, and an entry for each command.
// A test can make commands fail.
type machine struct {
	mu          sync.Mutex
	state       *fsm.State
	index       api.Index
	start       time.Time
	subscribers map[api.SessionID][]chan api.Outcome
	fault       func(c *api.Command) error // if not nil, returns the error of a command, or nil to run it
	held        []func()                   // delayed responses
	holding     bool
	seen        []api.Op // commands that reached the machine
}

func newMachine() *machine {
	return &machine{state: fsm.New(), start: time.Now(), subscribers: make(map[api.SessionID][]chan api.Outcome)}
}

// run applies c and returns its response.
func (m *machine) run(c api.Command) (api.Result, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen = append(m.seen, c.Op)
	if m.fault != nil {
		if err := m.fault(&c); err != nil {
			return api.Result{}, err
		}
	}
	if c.HasSecret() {
		c.Secret = backend.HashSecret(c.Secret)
	}
	m.index++
	var answer api.Result
	for _, o := range m.state.Apply(m.index, 1, &fsm.Entry{
		Term: 1, Now: api.Instant(time.Since(m.start)), Commands: []api.Command{c},
	}) {
		if o.Kind == api.OutcomeResponse {
			answer = o.Result
			continue
		}
		for _, feed := range slices.Clone(m.subscribers[o.Key.Session]) {
			feed <- o
			if o.Kind == api.OutcomeEnded {
				m.unsubscribe(o.Key.Session, feed)
			}
		}
	}
	return answer, nil
}

func (m *machine) Do(ctx context.Context, c api.Command) (api.Result, error) {
	answer := make(chan struct{})
	var r api.Result
	var err error
	m.submit(c, func(got api.Result, failed error) { r, err = got, failed; close(answer) })
	select {
	case <-answer:
		return r, err
	case <-ctx.Done():
		return api.Result{}, lockapi.ErrUnknown
	}
}

func (m *machine) submit(c api.Command, answer func(api.Result, error)) {
	r, err := m.run(c)
	m.mu.Lock()
	if m.holding {
		m.held = append(m.held, func() { answer(r, err) })
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	answer(r, err)
}

// hold delays responses until release.
func (m *machine) hold() { m.mu.Lock(); m.holding = true; m.mu.Unlock() }

func (m *machine) release() {
	m.mu.Lock()
	held := m.held
	m.held, m.holding = nil, false
	m.mu.Unlock()
	for _, answer := range held {
		answer()
	}
}

func (m *machine) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	feed := make(chan api.Outcome, 1000)
	m.mu.Lock()
	m.subscribers[a.Session] = append(m.subscribers[a.Session], feed)
	m.mu.Unlock()
	leave := func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unsubscribe(a.Session, feed)
	}
	r, err := m.run(api.Command{
		Op: api.OpAttach, Session: a.Session, Seq: a.Renewal, Seen: a.Seen, Secret: a.Secret,
	})
	if err == nil {
		err = backend.ErrorOf(r)
	}
	if err != nil {
		leave()
		return nil, err
	}
	context.AfterFunc(ctx, leave)
	return feed, nil
}

// unsubscribe closes feed, unless it is closed already. mu must be held.
func (m *machine) unsubscribe(id api.SessionID, feed chan api.Outcome) {
	if i := slices.Index(m.subscribers[id], feed); i >= 0 {
		m.subscribers[id] = slices.Delete(m.subscribers[id], i, i+1)
		close(feed)
	}
}

// subscriptions returns how many subscriptions receive the events of a session.
func (m *machine) subscriptions(id api.SessionID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.subscribers[id])
}

func (m *machine) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fault != nil {
		if err := m.fault(&api.Command{Op: api.OpRead}); err != nil {
			return backend.View{}, err
		}
	}
	v := m.state.View()
	found := backend.View{Index: v.Applied(), At: v.Now()}
	if q.Name != "" {
		found.Locks = []api.LockView{v.Lock(q.Name)}
	} else {
		found.Locks, found.More = v.Locks(q.Prefix, q.After, max(q.Limit, 1))
	}
	return found, nil
}

func (m *machine) Capabilities() capability.Set {
	return capability.Set{
		Backend: "machine", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true,
		Survives: capability.SurvivesClient,
	}
}
func (m *machine) Close() error { return nil }

// reached returns how many commands of one kind have reached the state machine.
func (m *machine) reached(op api.Op) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.seen {
		if o == op {
			n++
		}
	}
	return n
}

// asyncMachine is a machine that has the optional Submit method.
type asyncMachine struct{ *machine }

func (f asyncMachine) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	f.submit(c, func(r api.Result, err error) { respond(c.Key(), r, err) })
}
