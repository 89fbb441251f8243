package rpc

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/testing/leaktest"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// machine is a backend for these tests: one fsm.State with a mutex, and an entry for each command.
// A test can make commands fail.
type machine struct {
	mu          sync.Mutex
	state       *fsm.State
	index       fsm.Index
	start       time.Time
	subscribers map[fsm.SessionID][]chan fsm.Outcome
	fault       func(c *fsm.Command) error // if not nil, returns the error of a command, or nil to run it
	held        []func()                   // delayed responses
	holding     bool
	seen        []fsm.Op // commands that reached the machine
}

func newMachine() *machine {
	return &machine{state: fsm.New(), start: time.Now(), subscribers: make(map[fsm.SessionID][]chan fsm.Outcome)}
}

// run applies c and returns its response.
func (m *machine) run(c fsm.Command) (fsm.Result, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen = append(m.seen, c.Op)
	if m.fault != nil {
		if err := m.fault(&c); err != nil {
			return fsm.Result{}, err
		}
	}
	if c.HasSecret() {
		c.Secret = backend.HashSecret(c.Secret)
	}
	m.index++
	var answer fsm.Result
	for _, o := range m.state.Apply(m.index, 1, &fsm.Entry{
		Term: 1, Now: fsm.Instant(time.Since(m.start)), Commands: []fsm.Command{c},
	}) {
		if o.Kind == fsm.OutcomeResponse {
			answer = o.Result
			continue
		}
		for _, feed := range slices.Clone(m.subscribers[o.Key.Session]) {
			feed <- o
			if o.Kind == fsm.OutcomeEnded {
				m.unsubscribe(o.Key.Session, feed)
			}
		}
	}
	return answer, nil
}

func (m *machine) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	answer := make(chan struct{})
	var r fsm.Result
	var err error
	m.submit(c, func(got fsm.Result, failed error) { r, err = got, failed; close(answer) })
	select {
	case <-answer:
		return r, err
	case <-ctx.Done():
		return fsm.Result{}, lockapi.ErrUnknown
	}
}

func (m *machine) submit(c fsm.Command, answer func(fsm.Result, error)) {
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

func (m *machine) Attach(ctx context.Context, a backend.Attachment) (<-chan fsm.Outcome, error) {
	feed := make(chan fsm.Outcome, 1000)
	m.mu.Lock()
	m.subscribers[a.Session] = append(m.subscribers[a.Session], feed)
	m.mu.Unlock()
	leave := func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unsubscribe(a.Session, feed)
	}
	r, err := m.run(fsm.Command{
		Op: fsm.OpAttach, Session: a.Session, Incarnation: a.Incarnation, Seq: a.Renewal, Seen: a.Seen, Secret: a.Secret,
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
func (m *machine) unsubscribe(id fsm.SessionID, feed chan fsm.Outcome) {
	if i := slices.Index(m.subscribers[id], feed); i >= 0 {
		m.subscribers[id] = slices.Delete(m.subscribers[id], i, i+1)
		close(feed)
	}
}

// subscriptions returns how many subscriptions receive the events of a session.
func (m *machine) subscriptions(id fsm.SessionID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.subscribers[id])
}

func (m *machine) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fault != nil {
		if err := m.fault(&fsm.Command{Op: fsm.OpRead}); err != nil {
			return backend.View{}, err
		}
	}
	v := m.state.View()
	found := backend.View{Index: v.Applied(), At: v.Now()}
	if q.Name != "" {
		found.Locks = []fsm.LockView{v.Lock(q.Name)}
	} else {
		found.Locks, found.More = v.Locks(q.Prefix, q.After, max(q.Limit, 1))
	}
	return found, nil
}

func (m *machine) Capabilities() lockapi.Capabilities {
	return lockapi.Capabilities{
		Backend: "machine", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true,
		Survives: lockapi.SurvivesClient,
	}
}
func (m *machine) Close() error { return nil }

// reached returns how many commands of one kind have reached the state machine.
func (m *machine) reached(op fsm.Op) (n int) {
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

func (f asyncMachine) Submit(c fsm.Command, respond func(fsm.Key, fsm.Result, error)) {
	f.submit(c, func(r fsm.Result, err error) { respond(c.Key(), r, err) })
}
