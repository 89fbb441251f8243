package service

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// ErrNotAttached means that the connection has not presented the secret of the command's session.
// The command was not sent.
var ErrNotAttached = errors.New("service: this connection has not presented the session's secret")

// AdviceOlderNode ends the error for a request that the node does not understand, in any protocol.
const AdviceOlderNode = "the node might be older than the client: upgrade the cluster, or do without the new feature"

// A Receiver receives a connection's responses and events. Its methods are called from any
// goroutine, one at a time. They must not block or call the Conn.
type Receiver interface {
	// Respond is called once per command, with the result of the backend's Do, ErrNotAttached, an
	// *access.Denied or an *OverloadError.
	Respond(k api.Key, r api.Result, err error)
	// Event is called for each event of an attached session, after the response to the attach. It
	// may be called twice for an event while the session is being reattached. It returns false if
	// it has no room, and the event is then redelivered with the next renewal. The end of a session
	// is not redelivered, so Event must accept it.
	Event(o *api.Outcome) bool
	// End closes the connection. It is called if one of the other methods panics.
	End()
}

// protocol names these connections in panic logs.
const protocol = "gRPC"

// A Conn is a connection from a client with sessions. It only accepts commands for sessions whose
// secret the client has presented on this connection, in an open or an attach. The session ID is
// not enough, because listings reveal it.
type Conn struct {
	service  *Service
	who      *access.Caller
	receiver Receiver
	end      func()                           // receiver.End
	respond  func(api.Key, api.Result, error) // for commands that do not add or remove a session
	account  *usage.Account                   // for the client's identity

	mu              sync.Mutex // guards the fields below; held while the receiver is called, never while the backend is
	sessions        map[api.SessionID]*attachedSession
	sessionsPending int                   // commands in flight that may add a session
	sessionsMax     int                   // maximum of len(sessions) + sessionsPending
	attaching       map[api.SessionID]int // attaches in flight, at most attachesMax for each session
	closed          atomic.Bool           // Wants reads it without mu
}

// attachedSession is a session that the connection may use.
type attachedSession struct {
	// cancel ends the event subscription. It is nil if the session was opened on this connection
	// and never attached.
	cancel      func()
	completed   bool          // the attach has completed
	earlyEvents []api.Outcome // buffered until then
}

// NewConn returns a Conn for a new client connection, which may use at most sessionsMax sessions at
// a time.
func (s *Service) NewConn(who *access.Caller, r Receiver, sessionsMax int) *Conn {
	conn := &Conn{
		service: s, who: who, receiver: r, end: r.End, sessionsMax: sessionsMax,
		sessions: make(map[api.SessionID]*attachedSession), attaching: make(map[api.SessionID]int),
		account: s.Usage.Of(who.IdentityOrAddress()),
	}
	conn.respond = func(k api.Key, r api.Result, err error) { conn.handleResponse(0, false, k, &r, err) }
	return conn
}

// Close ends the connection; its receiver is no longer called. Commands in flight continue, and
// sessions live until they expire. A cluster skips their waiters until they are attached again.
func (conn *Conn) Close() {
	conn.mu.Lock()
	var cancels []func()
	for _, s := range conn.sessions {
		if s.cancel != nil {
			cancels = append(cancels, s.cancel)
		}
	}
	conn.closed.Store(true)
	conn.sessions = nil
	conn.mu.Unlock()
	for _, cancel := range cancels {
		cancel()
	}
}

// Submit sends an untrusted command to the backend, or rejects it. It does not retain c, but may
// retain c's slices. The receiver gets the response, possibly before Submit returns.
func (conn *Conn) Submit(c *api.Command) {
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
	case api.OpAttach:
		conn.attach(c, addsSession)
	case api.OpOpen, api.OpClose:
		conn.submit(c, func(k api.Key, r api.Result, err error) { conn.handleResponse(op, addsSession, k, &r, err) })
	default:
		conn.submit(c, conn.respond)
	}
}

// submit charges a large command's bytes until its response. Beyond the quota, the client learns
// when to retry. If the node stopped reading instead, the renewals behind the command would wait.
func (conn *Conn) submit(c *api.Command, respond func(api.Key, api.Result, error)) {
	size := sizeOf(c)
	//fault:command-bytes-are-not-counted true
	if size <= smallCommand {
		conn.service.node.Submit(*c, respond)
		return
	}
	if err := conn.account.Take(usage.RequestBytes, size, rankOf(c.Op)); err != nil {
		respond(c.Key(), api.Result{}, err)
		return
	}
	conn.service.node.Submit(*c, func(k api.Key, r api.Result, err error) {
		conn.account.Free(usage.RequestBytes, size)
		respond(k, r, err)
	})
}

// accept counts c as in flight, or rejects it and returns ok == false. If c may add a session to
// the connection, accept reserves a slot for it and sets addsSession.
func (conn *Conn) accept(c *api.Command) (addsSession, ok bool) {
	conn.mu.Lock()
	defer conn.mu.Unlock()
	r, err := conn.check(c)
	if err == nil && r.Status == 0 && !conn.closed.Load() {
		err = conn.account.Take(usage.Commands, 1, rankOf(c.Op))
	}
	switch {
	case conn.closed.Load():
		return false, false
	case err != nil || r.Status != 0:
		conn.receiver.Respond(c.Key(), r, err)
		return false, false
	}
	if c.Op == api.OpAttach {
		conn.attaching[c.Session]++
	}
	addsSession = showsSecret(c.Op) && conn.sessions[c.Session] == nil
	if addsSession {
		conn.sessionsPending++
	}
	return addsSession, true
}

// check returns the result or error with which the node rejects c, or zero values if c may be sent.
func (conn *Conn) check(c *api.Command) (api.Result, error) {
	switch {
	case !c.Op.ClientMaySend(), c.Behalf != api.BehalfSelf, c.Own, c.Orphaned, c.Expires != 0:
		// Only nodes may send these. The encoding is the log's, so a client can express them.
		return api.Result{Status: api.StatusLevel}, nil
	case c.Op == api.OpOpen && c.Secret == api.Secret{}:
		// Without a secret, any client that saw the session ID could use the session.
		return api.Result{Status: api.StatusInvalid, Limit: api.LimitSecret}, nil
	}
	if err := conn.who.CheckCommand(c); err != nil {
		return api.Result{}, err
	}
	switch known := conn.sessions[c.Session] != nil; {
	case c.Op == api.OpAttach && conn.attaching[c.Session] >= attachesMax:
		return api.Result{}, backend.Overloaded("attaches of one session in flight on one stream", attachesMax)
	case known:
	case !showsSecret(c.Op):
		return api.Result{}, fmt.Errorf("%w: %w", backend.ErrBadSecret, ErrNotAttached)
	case len(conn.sessions)+conn.sessionsPending >= conn.sessionsMax:
		return api.Result{}, backend.Overloaded("sessions of one stream", conn.sessionsMax)
	}
	return api.Result{}, nil
}

// handleResponse handles the backend's response to a command. op is 0 if it does not matter.
func (conn *Conn) handleResponse(op api.Op, addsSession bool, k api.Key, r *api.Result, err error) {
	defer conn.service.Panics.Contain(protocol, conn.end) // runs on one of the node's goroutines
	conn.mu.Lock()
	defer conn.mu.Unlock()
	conn.doneLocked(addsSession)
	if conn.closed.Load() {
		return
	}
	if err != nil && k.Class == api.ClassSeq && errors.Is(err, pending.ErrKeyReused) {
		// A copy of the client has this seq in flight. After any other error, the client would
		// abandon that acquire, and so release the copy's lock. Now it leaves the session.
		conn.receiver.Respond(k, api.Result{Status: api.StatusSeqReused}, nil)
		return
	}
	if r.Status == api.StatusOK && err == nil {
		switch op {
		case api.OpOpen:
			if conn.sessions[r.Session] == nil {
				conn.sessions[r.Session] = &attachedSession{}
			}
		case api.OpClose:
			if s := conn.sessions[k.Session]; s != nil && s.cancel == nil {
				delete(conn.sessions, k.Session) // without a subscription no event reports its end
			}
		default: // no other command adds or removes a session
		}
	}
	conn.receiver.Respond(k, conn.who.Redact(*r), err)
}

// doneLocked counts a command as no longer in flight.
func (conn *Conn) doneLocked(addsSession bool) {
	conn.account.Free(usage.Commands, 1)
	if addsSession {
		conn.sessionsPending--
	}
}
