//go:build unix

package conformance

import (
	"crypto/rand"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

type fields = map[string]any

// A line is a response or an event.
type line struct {
	Stamp                         string
	ID, Seen                      int64
	Event, Status, Session, Grant string
	Cluster, Error, Role          string
	Members                       []string
	Tokens                        []clientdriver.Token
	AtMillis                      int64      `json:"at_ms"`
	LastEvent                     *int64     `json:"last_event"`
	UntilMillis                   int64      `json:"until_ms"`
	KeepsTicket                   bool       `json:"keeps_ticket"`
	Blocker                       *blockedBy `json:"blocked_by"`
	Tick                          struct {
		SlotMillis     int64 `json:"slot_ms"`
		DeadlineMillis int64 `json:"deadline_ms"`
	}
	Lock struct {
		Holders, Waiters []struct{ Owner string }
		Stored           struct{ Value, Token string }
	}
}

// A session is the subject's state that ends with its session.
type session struct {
	secret, id         string
	lastID, mark, seen int64
	unsettled          int64 // the id of a detach whose abandon has no response yet
	stamp              string
	pending            map[int64]*pending
	revoked            []string
	first, newest      sample
	renewal            int64 // the id of the last one
	renewed            time.Time
	proof              proof
}

type pending struct {
	request     fields
	first, last time.Time // when it was sent; last is zero if it is to be sent again
	since       time.Time // when it was first sent on this connection
	then        func(line)
	early       *line // an event that has overtaken the response
}

// A sample is when a request was first sent, and the machine time at which it was applied.
type sample struct {
	sent time.Time
	at   time.Duration
}

func (s *subject) send(request fields, then func(line)) int64 {
	if s.secret == "" {
		secret := make([]byte, 32)
		_, _ = rand.Read(secret)
		s.session = session{secret: hex.EncodeToString(secret), mark: 1, pending: map[int64]*pending{}, renewed: time.Now()}
	}
	s.lastID++
	s.pending[s.lastID] = &pending{request: request, then: then}
	s.transmit(s.lastID)
	return s.lastID
}

func (s *subject) transmit(id int64) {
	p := s.pending[id]
	heldBack := id >= s.mark+window && p.request["op"] != "renew" && s.bug != "ignores the window"
	if s.conn == nil || !p.last.IsZero() || heldBack {
		return
	}
	p.last = time.Now()
	if p.since.IsZero() {
		p.since = p.last
	}
	if p.first.IsZero() || s.bug == "counts from the retry" {
		p.first = p.last
	}
	p.request["id"], p.request["mark"], p.request["seen"] = id, s.mark, s.seen
	if s.id != "" || s.bug == "sends before opened" {
		s.write(p.request)
	}
}

func (s *subject) tick() {
	s.checkAll()
	if s.secret == "" {
		return
	}
	if time.Since(s.renewed) > min(s.ttl/3, 10*time.Second) {
		s.renew()
	}
	for _, id := range slices.Sorted(maps.Keys(s.pending)) {
		s.transmit(id)
	}
	s.maintain()
}

func (s *subject) renew() {
	if s.pending[s.renewal] == nil {
		s.renewal, s.renewed = s.send(fields{"op": "renew"}, nil), time.Now()
	}
}

func (s *subject) receive(l line) {
	s.conn.noteArrival()
	if l.Event == "from_the_future" && s.bug == "skips unknown events" ||
		l.Event == "lost" && l.Status == "from_the_future" && s.bug == "skips unknown losses" {
		return
	}
	s.seen, s.stamp = max(s.seen, l.Seen), max(s.stamp, l.Stamp)
	switch l.Event {
	case "":
		s.receiveResponse(l)
	case "opened":
		if s.id == "" {
			for _, p := range s.pending {
				p.last = time.Time{}
			}
		}
		s.id, s.cluster, s.conn.opening = l.Session, l.Cluster, time.Time{}
	case "done":
		if p := s.pending[l.ID]; p != nil && s.bug != "trusts an early done" {
			p.early = &l
			return
		}
		for _, h := range s.holds {
			if h.call == l.ID {
				s.finish(h, l)
			}
		}
	case "lost":
		s.revoked = append(s.revoked, l.Grant)
	case "wanted":
		s.notifyWanted(l.Grant)
	case "behind":
		if s.bug != "ignores behind" {
			s.renew()
		}
	case "members":
		if s.bug != "learns only at handshakes" {
			s.learn(l.Cluster, l.Members)
		}
	case "obstacle":
		s.noteObstacle(s.conn, l.Error)
	case "role":
		s.conn.role = l.Role
	case "error":
		s.disconnect()
	case "ended":
		s.endSession()
	}
}

func (s *subject) receiveResponse(l line) {
	p := s.pending[l.ID]
	if p == nil {
		return
	}
	if l.Status == "retry" {
		p.last = time.Time{}
		return
	}
	s.noteResponse(time.Since(p.since))
	if l.Status == "old_seq" {
		s.endSession()
		return
	}
	delete(s.pending, l.ID)
	for s.mark <= s.lastID && s.pending[s.mark] == nil && s.mark != s.unsettled {
		s.mark++
	}
	if s.bug == "counts from the response" {
		p.first = time.Now()
	}
	if at := time.Duration(l.AtMillis) * time.Millisecond; at != 0 {
		s.checkAll()
		if s.first.sent.IsZero() {
			s.first = sample{p.first, at}
		}
		if p.first.After(s.newest.sent) {
			for _, h := range s.holds {
				if h.delivered {
					h.promised = s.deadline(h)
				}
			}
			s.newest = sample{p.first, at}
		}
	}
	if l.LastEvent != nil {
		s.proof = proof{p.first, *l.LastEvent}
	}
	if l.Status == "queued" && p.early != nil {
		l = *p.early
	}
	if p.then != nil {
		p.then(l)
	}
}

func (s *subject) endSession() {
	unanswered := s.pending
	s.session = session{}
	s.closeConn()
	s.checkAll()
	for _, p := range unanswered {
		if p.then != nil {
			p.then(line{Status: "ended"})
		}
	}
	for _, h := range s.holds {
		if !h.delivered && !h.ended {
			s.acquire(h)
		}
	}
}
