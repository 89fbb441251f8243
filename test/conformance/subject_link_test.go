//go:build unix

package conformance

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// pingAfter is how long the subject waits before a ping, and then for its pong.
const pingAfter = 450 * time.Millisecond

// A link is the subject's connection, and what it knows for the next one.
type link struct {
	conn     *socket
	cluster  string
	resolver clientdriver.Request

	members []string
	served  time.Time // the last response of a node that can serve
	trouble string    // the message of its errors

	obstacles map[string]string // by address; its errors add them

	known     map[string][]string // each endpoint's addresses
	resolving map[string]bool
	targets   map[string]*target // by address
	last      *target            // of the latest connection

	dials        []*socket // in progress, oldest first
	first101s    []*socket // the results so far, while it knows no cluster
	spare        *socket
	searchPause  backoff
	connTimeouts int       // since the last fast response
	accepted     time.Time // when an address last did not refuse a connection
}

// A socket is a dial, and then its connection.
type socket struct {
	*target
	began         time.Time
	cancel        func() // ends the dial
	forMove       bool
	ws            *websocket.Conn // nil if the dial has failed
	tcp           net.Conn
	role, cluster string
	obstacle      string
	members       []string

	opening          time.Time // when it sent open; zero after opened
	received, pinged time.Time
	leaderless       time.Time // when it last had that role
	sought           time.Time // when the subject began to look for the leader
	responses        int
	unhealthy        bool
}

func (c *socket) close() {
	if c != nil && c.ws != nil {
		_ = c.tcp.Close()
	}
}

// waitingSince returns when the oldest request without a response was sent, or else now.
func (s *subject) waitingSince() time.Time {
	oldest := cmp.Or(s.conn.opening, time.Now())
	for _, p := range s.pending {
		if !p.since.IsZero() && p.since.Before(oldest) {
			oldest = p.since
		}
	}
	return oldest
}

// checkConn pings a quiet connection, and decides whether it is unhealthy.
func (s *subject) checkConn() {
	c := s.conn
	if c == nil {
		return
	}
	if c.role == "leaderless" {
		c.leaderless = time.Now()
	}
	since, exponent := s.waitingSince(), min(max(s.connTimeouts-1, 0), 4)
	if c.opening.IsZero() && c.pinged.IsZero() && min(time.Since(since), time.Since(c.received)) > pingAfter<<exponent {
		c.pinged = time.Now()
		go func() {
			if c.ws.Ping(context.Background()) == nil && s.bug != "ignores pongs" {
				s.locked(c.noteArrival)
			}
		}()
	}
	if c.unhealthy {
		c.unhealthy = since.Before(c.failed) // until the late requests have their responses
		return
	}
	timeout := min(min(max(s.ttl/6, time.Second/4), 2*time.Second)<<exponent, max(s.ttl/3, 4*time.Second))
	unanswered := !c.pinged.IsZero() && time.Since(c.pinged) > pingAfter<<exponent
	if unanswered || min(time.Since(since), time.Since(c.leaderless)) > timeout {
		c.unhealthy, c.failed, c.silent = true, time.Now(), unanswered || c.received.Before(since)
		s.connTimeouts++
		if s.bug == "leaves at a timeout" {
			s.disconnect()
		}
	}
}

func (c *socket) noteArrival() { c.received, c.pinged = time.Now(), time.Time{} }

// resolve starts a lookup, unless one is in flight. A later dial uses its answer.
func (s *subject) resolve(endpoint string) {
	host, port, _ := net.SplitHostPort(endpoint)
	hosts, isName := s.resolver.Hosts[host]
	if !isName {
		s.known[endpoint] = []string{endpoint}
	}
	if !isName || s.resolving[endpoint] {
		return
	}
	if len(hosts) == 0 && s.bug == "forgets addresses" {
		s.known[endpoint] = nil
	}
	s.resolving[endpoint] = true
	time.AfterFunc(time.Duration(s.resolver.LookupMillis)*time.Millisecond, func() {
		s.locked(func() {
			delete(s.resolving, endpoint)
			if len(hosts) > 0 {
				s.known[endpoint] = nil
			}
			for _, host := range hosts {
				s.known[endpoint] = append(s.known[endpoint], net.JoinHostPort(host, port))
			}
		})
	})
}

// dial reports whether a node has refused the subject for good.
func (c *socket) dial(ctx context.Context, bug string) (refused bool) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", c.address)
	if err != nil {
		return false
	}
	c.tcp = tcp
	host := c.endpoint
	if bug == "names the address as Host" {
		host = c.address
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return tcp, nil }}
	ws, response, err := websocket.Dial(ctx, "ws://"+host+"/v1/stream", //nolint:bodyclose // Dial does
		&websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		_ = tcp.Close()
		return response != nil && (response.Header.Get("Content-Type") == "application/json" || bug == "believes a proxy")
	}
	ws.SetReadLimit(messageSizeMax)
	c.ws = ws
	c.role, c.cluster = response.Header.Get(roleHeader), response.Header.Get(clusterHeader)
	c.obstacle = response.Header.Get("Lockd-Obstacle")
	c.members = strings.FieldsFunc(response.Header.Get(membersHeader), func(r rune) bool { return r == ',' })
	return false
}

// noteObstacle records what a node says. A failed dial says nothing.
func (s *subject) noteObstacle(c *socket, obstacle string) {
	switch {
	case s.bug == "hides obstacles", s.bug == "keeps obstacles" && obstacle == "":
	case s.bug == "hears only its cluster" && s.cluster != "" && c.cluster != s.cluster:
	default:
		s.obstacles[c.address] = obstacle
	}
}

// explain returns the message of an acquire that has failed.
func (s *subject) explain(h *hold) string {
	if s.bug == "explains no resume" && h.Ticket != "" {
		return ""
	}
	return strings.Join(append(slices.Sorted(maps.Values(s.obstacles)), s.trouble), " ")
}

// failAcquires ends the acquires that must not wait for a connection any longer.
func (s *subject) failAcquires(all []*target) {
	final := !slices.ContainsFunc(all, func(a *target) bool { return !a.refused })
	if s.bug == "believes one refusal" {
		final = slices.ContainsFunc(all, func(a *target) bool { return a.refused })
	}
	if s.conn != nil || s.accepted.IsZero() || len(s.dials) > 0 && time.Since(s.dials[0].began) > time.Second {
		s.accepted = time.Now()
	}
	for _, h := range s.holds {
		switch {
		case final:
			s.fail(h, "unsupported")
		case s.givesUp(h):
			s.fail(h, "unavailable")
		}
	}
}

// givesUp reports whether an acquire has waited long enough for a node.
func (s *subject) givesUp(h *hold) bool {
	waited := time.Since(h.began)
	isRefused := time.Since(s.accepted) > refusedTimeout && s.bug != "ignores refusals"
	switch {
	case h.WaitMillis > 0:
		return waited.Milliseconds() > h.WaitMillis
	case h.WaitMillis == 0:
		return waited > usualTimeout || isRefused
	}
	return waited > usualTimeout && s.bug == "limits every wait"
}

// use replaces the connection.
func (s *subject) use(c *socket) {
	s.closeConn()
	s.conn, s.last, c.opening = c, c.target, time.Now()
	open := fields{"op": "open", "secret": s.secret, "ttl_ms": s.ttl.Milliseconds()}
	if s.bug != "forgets its cluster" {
		open["cluster"] = s.cluster
	}
	if s.id != "" {
		open["session"], open["seen"] = s.id, s.seen
	}
	if s.stamp != "" && s.bug != "forgets its stamp" {
		open["stamp"] = s.stamp
	}
	s.write(open)
	go s.read(c)
}

// write sends a request. The reader sees a failure.
func (s *subject) write(request fields) {
	text, _ := json.Marshal(request)
	if s.bug == "masks nothing" {
		_, _ = s.conn.tcp.Write(frame{opcode: opText, payload: text}.bytes())
		return
	}
	_ = s.conn.ws.Write(context.Background(), websocket.MessageText, text)
}

func (s *subject) read(c *socket) {
	ifCurrent := func(f func()) {
		s.locked(func() {
			if s.conn == c {
				f()
			}
		})
	}
	defer ifCurrent(s.disconnect)
	for {
		_, message, err := c.ws.Read(context.Background())
		if err != nil {
			return
		}
		for text := range strings.Lines(string(message)) {
			var l line
			if json.Unmarshal([]byte(text), &l) != nil {
				return
			}
			ifCurrent(func() { s.receive(l) })
		}
	}
}

// disconnect closes a connection that has failed.
func (s *subject) disconnect() {
	if s.conn != nil {
		s.conn.fail()
	}
	s.closeConn()
}

func (s *subject) closeConn() {
	if s.conn == nil {
		return
	}
	s.conn.close()
	s.conn, s.accepted = nil, time.Now()
	for id, p := range maps.Clone(s.pending) {
		p.last, p.since = time.Time{}, time.Time{}
		if s.bug == "sends a watch once" && p.request["op"] == "watch" {
			delete(s.pending, id)
		}
		if s.bug == "retries with a new id" && (p.request["op"] == "acquire" || p.request["op"] == "detach") {
			delete(s.pending, id)
			s.send(p.request, p.then)
		}
	}
}
