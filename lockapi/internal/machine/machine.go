// Package machine runs the lock machine for backends that have it in this process, without a log.
package machine

import (
	"crypto/rand"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// theTerm is the only term: there are no elections.
const theTerm fsm.Term = 1

// A Machine is a state with a clock, and an alarm for its next deadline.
type Machine struct {
	State        *fsm.State
	wait.Workers // for what runs in the background, also for its user

	mu     *Mutex // guards all
	now    func() time.Duration
	due    func()
	entry  fsm.Entry     // reused
	events []fsm.Outcome // reused
	own    own

	running bool
	timer   *time.Timer
	at      fsm.Instant // when the alarm rings; 0 is never

	renewals map[fsm.SessionID]*renewal // see LockFresh
}

// own is the session of the user of the machine.
type own struct {
	id      fsm.SessionID
	seq     fsm.Seq
	renewal fsm.Seq
	seen    fsm.EventID
}

// Level is the feature level of the state. The stores can do no more, so that the state must refuse all else: it would grant a lock that other
// processes know nothing of.
const Level = fsm.LevelBasic

// New returns a machine. mu is that of its user. now is its clock, which may go back by a millisecond: the state goes on from the latest time. due is called with
// the mutex when an empty entry would end something; it has one applied soon.
func New(mu *Mutex, now func() time.Duration, due func()) *Machine {
	m := &Machine{State: fsm.NewAt(Level), mu: mu, now: now, due: due, running: true, renewals: make(map[fsm.SessionID]*renewal)}
	m.entry.Term = theTerm
	return m
}

// Now is machine time.
func (m *Machine) Now() fsm.Instant {
	if m.mu.frozen != 0 {
		return m.mu.frozen
	}
	return fsm.Instant(m.now())
}

// Apply applies a command, or none, as one entry. It reads the clock itself, so that the entry is never stamped earlier than a command
// was sent. The events are valid until the next Apply; those for the user's own session are left out.
func (m *Machine) Apply(command ...fsm.Command) (answer fsm.Outcome, events []fsm.Outcome) {
	m.entry.Commands = append(m.entry.Commands[:0], command...)
	if o := &m.own; o.id != 0 { // each entry renews it, before the machine looks at what has expired
		o.renewal++
		m.entry.Commands = append(m.entry.Commands, fsm.Command{Op: fsm.OpRenew, Session: o.id, Incarnation: 1, Seq: o.renewal, Seen: o.seen})
	}
	m.entry.Now = m.Now()
	outcomes := m.State.Apply(m.State.Applied()+1, theTerm, &m.entry)
	m.events = m.events[:0]
	for i := range outcomes {
		switch o := &outcomes[i]; {
		case o.Kind == fsm.OutcomeResponse && o.Pos < len(command):
			answer = *o
		case o.Kind == fsm.OutcomeResponse: // to the renewal
			m.own.seen = fsm.EventID(o.Result.Value)
		case o.Key.Session != m.own.id:
			m.events = append(m.events, *o)
		}
	}
	m.rearm()
	return answer, m.events
}

// OpenOwn opens a session for the user of the machine, which never expires. Nobody else knows its secret.
func (m *Machine) OpenOwn() {
	c := fsm.Command{Op: fsm.OpOpen, TTL: fsm.TTLMax, Nonce: backend.NewNonce()}
	_, _ = rand.Read(c.Secret[:])
	answer, _ := m.Apply(c)
	m.own.id = answer.Result.Session
}

// Own is the number of that session.
func (m *Machine) Own() fsm.SessionID { return m.own.id }

// Number makes c the next command of that session.
func (m *Machine) Number(c fsm.Command) fsm.Command {
	m.own.seq++
	c.Session, c.Incarnation, c.Seq, c.Mark = m.own.id, 1, m.own.seq, m.own.seq
	return c
}

// rearm sets the alarm to the next deadline, unless it rings before.
func (m *Machine) rearm() {
	at, any := m.State.NextDeadline()
	if !m.running || !any || m.at != 0 && m.at <= at {
		return
	}
	m.at = at
	wait := max(0, time.Duration(at)-m.now())
	if m.timer == nil {
		m.timer = time.AfterFunc(wait, m.ring)
	} else {
		m.timer.Reset(wait)
	}
}

// Due tells whether an empty entry would end something. There may be more to end after it, since the machine limits the expiries in each entry.
func (m *Machine) Due() bool {
	at, any := m.State.NextDeadline()
	return any && at <= m.Now()
}

// ring is the alarm. The deadline may have moved since it was set.
func (m *Machine) ring() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.at = 0
	if m.running && m.Due() {
		m.due()
		return
	}
	m.rearm()
}

// Run turns the alarm on or off. It is on at first.
func (m *Machine) Run(on bool) {
	if m.running = on; on {
		m.rearm()
		return
	}
	if m.timer != nil {
		m.timer.Stop()
	}
	m.at = 0
}
