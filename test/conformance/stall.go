package conformance

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A stall lets the cluster execute one more request, and keeps its response. Nothing else gets
// through after that, so the session's last renewal is known. A client reconnects long before its
// lease ends, so the stall accepts its new connections as a node would, and delivers the response
// wherever the client has sent the request again.
type stall struct {
	op        string
	captured  chan struct{} // closed when response and at are set
	delivered chan struct{} // closed when the client has been sent the response
	response  []byte
	at        time.Time // when the cluster responded

	mu       sync.Mutex // guards the fields below
	id       int64
	carriers []*conn // on which the request was sent
	due      bool
}

// stall stalls the next request with this op.
func (n *network) stall(op string) *stall {
	s := &stall{op: op, captured: make(chan struct{}), delivered: make(chan struct{})}
	n.intercept(s.filter)
	return s
}

func (s *stall) filter(m *message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == 0 && m.Op == s.op {
		s.id = m.ID
	}
	if m.isRequest && m.ID == s.id && s.id != 0 {
		s.carriers = append(s.carriers, m.conn)
	}
	switch {
	case closed(s.captured):
	case m.isResponse() && m.ID == s.id && m.Status == "ok":
		s.response, s.at = m.line, time.Now()
		close(s.captured)
		return false
	case m.Event == "ended": // on a slow machine; the next session has its own ids
		s.id, s.carriers = 0, nil
		return true
	default:
		return true
	}
	if n := m.conn.net; m.Op == "open" {
		n.mu.Lock()
		opened := n.opened
		n.mu.Unlock()
		m.conn.reply("%s", opened)
	}
	s.flush()
	return false
}

// deliver lets the response through, now and after each later retry.
func (s *stall) deliver() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = true
	s.flush()
}

func (s *stall) flush() {
	if !s.due {
		return
	}
	for _, c := range slices.DeleteFunc(s.carriers, func(c *conn) bool { return c.Context().Err() != nil }) {
		c.reply("%s", s.response)
		if !closed(s.delivered) {
			close(s.delivered)
		}
	}
	s.carriers = nil
}

// A trap keeps the first message that a filter puts in it, for the case to use.
type trap struct {
	once    sync.Once
	sprung  chan struct{}
	message *message // set before sprung is closed
}

func newTrap() *trap { return &trap{sprung: make(chan struct{})} }

// catch reports whether m is the first message.
func (p *trap) catch(m *message) (first bool) {
	p.once.Do(func() {
		p.message, first = m, true
		close(p.sprung)
	})
	return first
}

// cutAt breaks the connection instead of forwarding the first message that matches.
func (n *network) cutAt(matches func(*message) bool) *trap {
	p := newTrap()
	n.intercept(p.cutAt(matches))
	return p
}

func (p *trap) cutAt(matches func(*message) bool) filter {
	return func(m *message) bool {
		if n := m.conn.net; matches(m) && p.catch(m) {
			n.t.note(n.name, "the connection breaks")
			m.conn.Close()
			return false
		}
		return true
	}
}

// cutAtResponse is cutAt for the response to a request with this op.
func (n *network) cutAtResponse(op string) *trap {
	var id atomic.Int64
	return n.cutAt(func(m *message) bool {
		if m.Op == op {
			id.Store(m.ID)
		}
		return m.isResponse() && m.ID == id.Load()
	})
}

// withholdGrants drops every response that delivers a grant, and catches the first.
func (n *network) withholdGrants() *trap {
	grant := newTrap()
	n.intercept(func(m *message) bool {
		if m.isGrant() {
			grant.catch(m)
		}
		return !m.isGrant()
	})
	return grant
}
