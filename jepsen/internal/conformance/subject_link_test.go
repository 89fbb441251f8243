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

// A link is the subject's connection, and what it knows for the next one.
type link struct {
	conn     *socket
	cluster  string
	resolver clientdriver.Request

	known     map[string][]string // each endpoint's addresses
	resolving map[string]bool
	suspects  map[string]time.Time // when an address last failed

	dialing  bool
	dialed   time.Time // when the last round ended
	searched time.Time // likewise, unless the role has changed since
	timeouts int       // connections and rounds that timed out since the last response
	accepted time.Time // when an address last did not refuse a connection
}

// A socket is the result of dialing one address.
type socket struct {
	endpoint, address string
	ws                *websocket.Conn // nil if the dial has failed
	tcp               net.Conn
	role, cluster     string
	refused, timedOut bool
	opening           time.Time // when it sent open; zero after opened
}

func (c *socket) close() {
	if c != nil && c.ws != nil {
		_ = c.tcp.Close()
	}
}

func (s *subject) timeout() time.Duration {
	return min(max(s.ttl/6, 250*time.Millisecond), 2*time.Second) << min(s.timeouts, 3)
}

func (s *subject) isOverdue() bool {
	late := func(since time.Time) bool { return !since.IsZero() && time.Since(since) > s.timeout() }
	return late(s.conn.opening) || slices.ContainsFunc(slices.Collect(maps.Values(s.pending)),
		func(p *pending) bool { return late(p.since) })
}

// maintain starts a round if one is due.
func (s *subject) maintain() {
	switch {
	case s.dialing || time.Since(s.dialed) < 50*time.Millisecond:
	case s.conn == nil:
		s.startRound()
	case s.isOverdue():
		s.suspects[s.conn.address] = time.Now()
		if s.bug == "leaves at a timeout" {
			s.disconnect()
		}
		s.startRound()
	case s.conn.role == "draining" && time.Since(s.searched) > time.Second,
		s.conn.role == "leaderless" && time.Since(s.searched) > time.Second/4,
		s.conn.role != "leader" && time.Since(s.searched) > 10*time.Second:
		if s.bug == "leaves for a search" {
			s.disconnect()
		}
		s.startRound()
	}
}

// resolve starts a lookup, unless one is in flight. A later round uses its answer.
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

func (s *subject) startRound() {
	var all []*socket
	for _, endpoint := range s.endpoints {
		s.resolve(endpoint)
		for i, address := range s.known[endpoint] {
			if i == 0 || s.bug != "dials one address" {
				all = append(all, &socket{endpoint: endpoint, address: address})
			}
		}
	}
	if len(all) == 0 || len(s.resolving) > 0 && s.bug == "waits for lookups" {
		return
	}
	s.dialing = true
	timeout := s.timeout()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		results := make(chan *socket)
		for _, c := range all {
			go func() {
				results <- c.hedge(ctx, s.bug)
			}()
		}
		var finished []*socket
		for range all {
			c := <-results
			finished = append(finished, c)
			if c.ws != nil {
				time.AfterFunc(min(timeout/2, 500*time.Millisecond), cancel)
			}
		}
		s.locked(func() { s.finishRound(finished) })
	}()
}

// hedge dials every half second, and returns the first result.
func (c *socket) hedge(ctx context.Context, bug string) *socket {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan *socket, 1)
	for again := time.Tick(500 * time.Millisecond); ; {
		go func(c socket) {
			c.dial(ctx, bug)
			if ctx.Err() == context.Canceled {
				c.close()
				c.ws = nil
			}
			select {
			case first <- &c:
			default:
				c.close()
			}
		}(*c)
		if bug == "does not hedge" {
			return <-first
		}
		select {
		case result := <-first:
			return result
		case <-again:
		}
	}
}

func (c *socket) dial(ctx context.Context, bug string) {
	deadline, _ := ctx.Deadline()
	defer func() { c.timedOut = c.ws == nil && !time.Now().Before(deadline) }()
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", c.address)
	if err != nil {
		return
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
		c.refused = response != nil &&
			(response.Header.Get("Content-Type") == "application/json" || bug == "believes a proxy")
		_ = tcp.Close()
		return
	}
	ws.SetReadLimit(messageSizeMax)
	c.ws = ws
	c.role, c.cluster = response.Header.Get(roleHeader), response.Header.Get(clusterHeader)
}

func (s *subject) roleRank(c *socket) int {
	if s.bug == "ignores roles" {
		return 0
	}
	return slices.Index([]string{"leader", "follower", "leaderless", "draining"}, c.role)
}

// rank is lowest for the best node. Another cluster is the last resort, because it might have been
// restored from the subject's.
func (s *subject) rank(c *socket) int {
	rank := s.roleRank(c)
	if time.Since(s.suspects[c.address]) < 10*time.Second && s.bug != "suspects no node" {
		rank += 10
	}
	if c.cluster != s.cluster {
		rank += 100
	}
	return rank
}

// finishRound gets the dials in the order in which they finished.
func (s *subject) finishRound(all []*socket) {
	s.dialing, s.dialed, s.searched = false, time.Now(), time.Now()
	var upgraded []*socket
	refusals := 0
	for _, c := range all {
		if c.tcp != nil || c.timedOut { // a hedge that starts at the deadline has no connection
			s.accepted = time.Now()
		}
		switch {
		case c.ws != nil && (c.cluster == s.cluster || s.cluster == "" || s.bug != "trusts the handshake's cluster"):
			upgraded = append(upgraded, c)
		case c.refused:
			refusals++
		default:
			c.close()
			s.suspects[c.address] = time.Now()
		}
	}
	needed := s.secret != "" && (s.conn == nil || s.isOverdue())
	if len(upgraded) == 0 {
		if needed && slices.ContainsFunc(all, func(c *socket) bool { return c.timedOut }) {
			s.timeouts++
		}
		if needed {
			s.failRound(refusals == len(all) || refusals > 0 && s.bug == "believes one refusal")
		}
		return
	}
	best := s.pick(upgraded)
	isBetter := s.conn != nil && best.cluster == s.cluster &&
		(s.roleRank(best) < s.roleRank(s.conn) && s.rank(best) < s.rank(s.conn) || s.bug == "switches to any node")
	if needed && s.conn != nil {
		s.timeouts++
	}
	if needed || isBetter {
		s.use(best)
	}
	for _, c := range upgraded {
		if c != s.conn {
			c.close()
		}
	}
}

func (s *subject) pick(upgraded []*socket) *socket {
	if s.cluster == "" && s.bug == "takes the fastest cluster" {
		s.cluster = upgraded[0].cluster
	}
	if s.cluster == "" {
		s.cluster = slices.MinFunc(upgraded, func(a, b *socket) int {
			return cmp.Or(strings.Compare(a.endpoint, b.endpoint), strings.Compare(a.address, b.address))
		}).cluster
	}
	return slices.MinFunc(upgraded, func(a, b *socket) int { return s.rank(a) - s.rank(b) })
}

func (s *subject) failRound(final bool) {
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
	s.conn, c.opening = c, time.Now()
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
		s.suspects[s.conn.address] = time.Now()
	}
	s.closeConn()
}

func (s *subject) closeConn() {
	if s.conn == nil {
		return
	}
	s.conn.close()
	s.conn = nil
	for id, p := range maps.Clone(s.pending) {
		p.last, p.since = time.Time{}, time.Time{}
		if s.bug == "sends a watch once" && p.request["op"] == "watch" {
			delete(s.pending, id)
		}
		if s.bug == "retries with a new id" && p.request["op"] == "acquire" {
			delete(s.pending, id)
			s.send(p.request, p.then)
		}
	}
}
