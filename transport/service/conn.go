package service

import (
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/usage"
)

// ErrNotAttached is the answer to a command for a session whose secret the connection has not
// shown. The command was not sent.
var ErrNotAttached = errors.New("service: this connection has not shown the session's secret")

// A Receiver gets the answers and events of a connection. Its methods are called from any
// goroutine, one at a time. They must not block and must not call the Conn.
type Receiver interface {
	// Answer is called once for each command, with the result of backend.Backend's Do,
	// ErrNotAttached, an *access.Denied or an *OverloadError.
	Answer(k fsm.Key, r fsm.Result, err error)
	// Event is called for each event of an attached session, after the answer to the attach; twice if
	// the session is being attached again at that moment. It returns false if it cannot take the event.
	// The machine then repeats the event with the next renewal. The end of a session is not repeated,
	// so Event must take it.
	Event(o *fsm.Outcome) bool
	// End is called if one of the others panics. It closes the connection.
	End()
}

// protocol is what the log calls connections with sessions if one panics.
const protocol = "gRPC"

// A Conn is one connection of a client that has sessions. It accepts commands only for sessions
// whose secret the client has shown on this connection, by an open, attach or resume. To know a
// session's number is not enough, because lists show it.
type Conn struct {
	service  *Service
	who      *access.Caller
	receiver Receiver
	end      func()                           // receiver.End
	respond  func(fsm.Key, fsm.Result, error) // for commands that do not add or remove a session
	account  *usage.Account                   // of the client's identity

	mu              sync.Mutex // guards the fields below; held while the receiver is called, never while the backend is
	sessions        map[fsm.SessionID]*attachedSession
	sessionsPending int                   // commands in flight that may add a session
	sessionsMax     int                   // maximum of len(sessions) + sessionsPending
	attaching       map[fsm.SessionID]int // attaches in flight, at most attachesMax for each session
	closed          bool
}

// attachedSession is a session that the connection may use.
type attachedSession struct {
	// cancel ends the subscription to events; nil if the session was opened on this connection and
	// never attached.
	cancel      func()
	answered    bool          // the attach was answered; events are kept until then
	earlyEvents []fsm.Outcome // the events that were kept
}

// NewConn returns a Conn for a new connection of a client, which may use at most sessionsMax
// sessions at a time.
func (s *Service) NewConn(who *access.Caller, r Receiver, sessionsMax int) *Conn {
	conn := &Conn{service: s, who: who, receiver: r, end: r.End, sessionsMax: sessionsMax, sessions: make(map[fsm.SessionID]*attachedSession), attaching: make(map[fsm.SessionID]int), account: s.Usage.Of(who.IdentityOrAddress())}
	conn.respond = func(k fsm.Key, r fsm.Result, err error) { conn.answered(0, false, k, &r, err) }
	return conn
}

// Close ends the connection: its receiver is not called any more. Commands in flight continue, and
// sessions live until their TTL ends.
func (conn *Conn) Close() {
	conn.mu.Lock()
	var cancels []func()
	for _, s := range conn.sessions {
		if s.cancel != nil {
			cancels = append(cancels, s.cancel)
		}
	}
	conn.closed, conn.sessions = true, nil
	conn.mu.Unlock()
	for _, cancel := range cancels {
		cancel()
	}
}

// Submit sends a command to the machine, or refuses it. c itself is not kept, but what it points to
// may be. The receiver gets the answer, perhaps before Submit returns.
func (conn *Conn) Submit(c *fsm.Command) {
	addsSession, ok := conn.accept(c)
	if !ok {
		return
	}
	own := *c
	own.Identity = conn.who.IdentityOrAddress()
	if showsSecret(c.Op) {
		own.Secret = conn.who.Secret(c.Secret)
	}
	c = &own
	switch op := c.Op; op {
	case fsm.OpAttach:
		conn.attach(c, addsSession)
	case fsm.OpOpen, fsm.OpResume, fsm.OpClose:
		conn.service.submit(*c, func(k fsm.Key, r fsm.Result, err error) { conn.answered(op, addsSession, k, &r, err) })
	default:
		conn.service.submit(*c, conn.respond)
	}
}

// accept counts c as in flight, or refuses it and returns ok false. addsSession is true if c may
// add a session to the connection; accept then reserves a place for it.
func (conn *Conn) accept(c *fsm.Command) (addsSession, ok bool) {
	conn.mu.Lock()
	defer conn.mu.Unlock()
	r, err := conn.check(c)
	if err == nil && r.Status == 0 && !conn.closed {
		err = conn.account.Take(usage.Commands, 1, rankOf(c.Op))
	}
	switch {
	case conn.closed:
		return false, false
	case err != nil || r.Status != 0:
		conn.receiver.Answer(c.Key(), r, err)
		return false, false
	}
	if c.Op == fsm.OpAttach {
		conn.attaching[c.Session]++
	}
	if addsSession = showsSecret(c.Op) && conn.sessions[c.Session] == nil; addsSession {
		conn.sessionsPending++
	}
	return addsSession, true
}

// check returns the result or error with which the node itself refuses c, or zero values if c may
// be sent.
func (conn *Conn) check(c *fsm.Command) (fsm.Result, error) {
	switch {
	case !c.Op.ClientMaySend(), c.Behalf != fsm.BehalfSelf, c.Own, c.Expires != 0:
		// Only nodes may send these. The encoding is the log's, so a client can express them.
		return fsm.Result{Status: fsm.StatusLevel}, nil
	case c.Op == fsm.OpOpen && c.Secret == fsm.Secret{}:
		// Without a secret, anybody who sees the session's number could use it.
		return fsm.Result{Status: fsm.StatusInvalid, Limit: fsm.LimitSecret}, nil
	}
	if err := conn.who.CheckCommand(c); err != nil {
		return fsm.Result{}, err
	}
	switch known := conn.sessions[c.Session] != nil; {
	case c.Op == fsm.OpAttach && conn.attaching[c.Session] >= attachesMax:
		return fsm.Result{}, backend.Overloaded("attaches of one session in flight on one stream", attachesMax)
	case known:
	case !showsSecret(c.Op):
		return fsm.Result{}, fmt.Errorf("%w: %w", backend.ErrDenied, ErrNotAttached)
	case len(conn.sessions)+conn.sessionsPending >= conn.sessionsMax:
		return fsm.Result{}, backend.Overloaded("sessions of one stream", conn.sessionsMax)
	}
	return fsm.Result{}, nil
}

// answered handles the backend's answer to a command.
func (conn *Conn) answered(op fsm.Op, addsSession bool, k fsm.Key, r *fsm.Result, err error) {
	defer conn.service.Panics.Contain(protocol, conn.end) // a goroutine of the node calls this
	conn.mu.Lock()
	defer conn.mu.Unlock()
	conn.doneLocked(addsSession)
	if conn.closed {
		return
	}
	if r.Status == fsm.StatusOK && err == nil {
		switch op {
		case fsm.OpOpen, fsm.OpResume:
			if conn.sessions[r.Session] == nil {
				conn.sessions[r.Session] = &attachedSession{}
			}
		case fsm.OpClose:
			if s := conn.sessions[k.Session]; s != nil && s.cancel == nil {
				delete(conn.sessions, k.Session) // without a subscription no event reports its end
			}
		}
	}
	conn.receiver.Answer(k, conn.who.Redact(*r), err)
}

// doneLocked counts a command as no longer in flight.
func (conn *Conn) doneLocked(addsSession bool) {
	conn.account.Free(usage.Commands, 1)
	if addsSession {
		conn.sessionsPending--
	}
}
