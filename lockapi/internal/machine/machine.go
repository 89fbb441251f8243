// Package machine runs the state machine in this process, for backends without a log.
package machine

import (
	"crypto/rand"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/blocker"
)

// fixedTerm is the only term: there are no elections.
const fixedTerm api.Term = 1

// A Machine is a state machine with a clock and a timer for its next deadline.
type Machine struct {
	State        *fsm.State
	wait.Workers // background goroutines, including the backend's
	// Floor, if set, returns the token floor for an entry at a machine time, or 0.
	Floor func(api.Instant) api.Token

	mu     *Mutex // guards all fields
	now    func() time.Duration
	due    func()
	entry  fsm.Entry     // reused
	events []api.Outcome // reused
	own    own

	running bool
	timer   *time.Timer
	at      api.Instant // when the timer fires; 0 if it is not set

	renewals map[api.SessionID]*renewal // see LockFresh
}

// own is the backend's own session.
type own struct {
	id      api.SessionID
	seq     api.Seq
	renewal api.Seq
	seen    api.EventID
}

// New returns a Machine that is guarded by the backend's mutex mu. now is its clock, which may go
// back by a millisecond; the state keeps the latest time. due is called with mu held when a
// deadline has passed, and must apply an entry soon.
func New(mu *Mutex, now func() time.Duration, due func()) *Machine {
	m := &Machine{
		State: fsm.NewForExternalStore(), mu: mu, now: now, due: due, running: true,
		renewals: make(map[api.SessionID]*renewal),
	}
	m.entry.Term = fixedTerm
	return m
}

// Now returns the machine time.
func (m *Machine) Now() api.Instant {
	if m.mu.frozen != 0 {
		return m.mu.frozen
	}
	return api.Instant(m.now())
}

// Apply applies an entry with at most one command. It reads the clock itself, so that the entry is
// never stamped earlier than the command was sent. The events are valid until the next Apply, and
// exclude the backend's own session.
func (m *Machine) Apply(command ...api.Command) (response api.Outcome, events []api.Outcome) {
	m.entry.Commands = append(m.entry.Commands[:0], command...)
	if o := &m.own; o.id != 0 { // every entry renews it, before expiry is checked
		o.renewal++
		m.entry.Commands = append(m.entry.Commands, api.Command{
			Op: api.OpRenew, Session: o.id, Seq: o.renewal, Seen: o.seen,
		})
	}
	m.entry.Now = m.Now()
	if m.Floor != nil {
		m.entry.Floor, m.entry.TokensOnly = m.Floor(m.entry.Now), true
	}
	outcomes := m.State.Apply(m.State.Applied()+1, fixedTerm, &m.entry)
	blocker.Add(m.State, outcomes)
	m.events = m.events[:0]
	for i := range outcomes {
		switch o := &outcomes[i]; {
		case o.Kind == api.OutcomeResponse && o.Pos < len(command):
			response = *o
		case o.Kind == api.OutcomeResponse: // to the renewal
			m.own.seen = o.Result.LastEvent()
		case o.Key.Session != m.own.id:
			m.events = append(m.events, *o)
		}
	}
	m.rearm()
	return response, m.events
}

// OpenOwn opens the backend's own session, which never expires. Its secret is discarded.
func (m *Machine) OpenOwn() {
	c := api.Command{Op: api.OpOpen, TTL: api.TTLMax, Nonce: backend.NewNonce()}
	_, _ = rand.Read(c.Secret[:])
	response, _ := m.Apply(c)
	m.own.id = response.Result.Session
}

// Own returns the ID of the backend's own session.
func (m *Machine) Own() api.SessionID { return m.own.id }

// Number makes c the next command of the backend's own session.
func (m *Machine) Number(c api.Command) api.Command {
	m.own.seq++
	c.Session = m.own.id
	c.Seq = m.own.seq
	c.Mark = m.own.seq
	return c
}

// rearm sets the timer to the next deadline, unless it fires earlier.
func (m *Machine) rearm() {
	at, any := m.State.NextDeadline()
	if !m.running || !any || m.at != 0 && m.at <= at {
		return
	}
	m.at = at
	wait := max(0, time.Duration(at)-m.now())
	if m.timer == nil {
		m.timer = time.AfterFunc(wait, m.onTimer)
	} else {
		m.timer.Reset(wait)
	}
}

// Due reports whether a deadline has passed. It may remain true after an entry, because expirations
// per entry are limited.
func (m *Machine) Due() bool {
	at, any := m.State.NextDeadline()
	return any && at <= m.Now()
}

// onTimer runs when the timer fires. The deadline may have moved since it was set.
func (m *Machine) onTimer() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.at = 0
	if m.running && m.Due() {
		m.due()
		return
	}
	m.rearm()
}

// Run enables or disables the timer. It is initially enabled.
func (m *Machine) Run(on bool) {
	m.running = on
	if on {
		m.rearm()
		return
	}
	if m.timer != nil {
		m.timer.Stop()
	}
	m.at = 0
}
