package autopilot

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// A fleet stream carries reports as JSON lines: the dialer's, and then the acceptor's, any number
// of times. It stays open between calls, because a TLS handshake costs as much as fifty of them.

const (
	// reportSizeMax holds a roster of member.Max members with the longest names.
	reportSizeMax = 256 << 10
	// callTimeout bounds a call, including the dial.
	callTimeout = 3 * time.Second
)

// errBusy means that an earlier call to the address is still in progress.
var errBusy = errors.New("a call is in progress")

// A stream is one end of a fleet stream.
type stream struct {
	conn    *transport.Conn
	limit   io.LimitedReader
	decoder *json.Decoder
}

func newStream(conn *transport.Conn) *stream {
	s := &stream{conn: conn, limit: io.LimitedReader{R: conn}}
	s.decoder = json.NewDecoder(&s.limit)
	return s
}

func (s *stream) send(r *ReplicaReport) error { return json.NewEncoder(s.conn).Encode(r) }

func (s *stream) receive() (r ReplicaReport, err error) {
	s.limit.N = reportSizeMax
	if err := s.decoder.Decode(&r); err != nil {
		return r, err
	}
	if r.Ref != member.RefOf(s.conn.Peer) {
		return r, errReport
	}
	return r, r.check()
}

// links keeps the streams that this replica has opened.
type links struct {
	dial func(ctx context.Context, address string) (*transport.Conn, error)

	mu   *sync.Mutex // guards the fields below; never held across I/O
	idle map[string]idleStream
	busy map[string]bool
}

type idleStream struct {
	*stream
	since time.Time
}

func newLinks(dial func(context.Context, string) (*transport.Conn, error)) links {
	return links{dial: dial, mu: new(sync.Mutex), idle: make(map[string]idleStream), busy: make(map[string]bool)}
}

// take reserves an address for a call, and returns its stream if there is one.
func (l *links) take(address string) (_ *stream, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy[address] {
		return nil, false
	}
	s := l.idle[address].stream
	delete(l.idle, address)
	l.busy[address] = true
	return s, true
}

// put ends a call. s is nil if the call has failed.
func (l *links) put(address string, s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.busy, address)
	if s != nil {
		l.idle[address] = idleStream{s, time.Now()}
	}
}

// closeIdle closes the streams that have been unused for at least d.
func (l *links) closeIdle(d time.Duration) {
	var old []*stream
	l.mu.Lock()
	for address, s := range l.idle {
		if time.Since(s.since) >= d {
			old = append(old, s.stream)
			delete(l.idle, address)
		}
	}
	l.mu.Unlock()
	for _, s := range old {
		_ = s.conn.Close()
	}
}

// limit adapts a limit on an exchange with another replica to how distant that can be.
func (p *Pilot) limit(d time.Duration) time.Duration {
	return wait.Scaled(d, p.options.HeartbeatTimeout)
}

// call exchanges reports with the replica at an address, and records the result.
func (p *Pilot) call(ctx context.Context, address string) (err error) {
	s, ok := p.links.take(address)
	if !ok {
		return errBusy
	}
	defer func() { p.links.put(address, s) }()
	ctx, cancel := context.WithTimeout(ctx, p.limit(callTimeout))
	defer cancel()
	redials := false
	p.with(func(state *State) { redials = state.Redials(address) })
	if s != nil && redials {
		_ = s.conn.Close()
	} else if s != nil && p.exchange(ctx, address, s) == nil {
		return nil
	}
	s = nil // another process might have the address by now
	conn, err := p.links.dial(ctx, address)
	if err == nil {
		opened := newStream(conn)
		if err = p.exchange(ctx, address, opened); err == nil {
			s = opened
			return nil
		}
	}
	p.callFailed(ctx, address, err)
	return err
}

func (p *Pilot) callFailed(ctx context.Context, address string, err error) {
	defer p.Wake()
	if errors.Is(err, transport.ErrCopy) { // another process, so no sign of a load balancer
		p.with(func(s *State) { s.FoundCopy(address) })
	}
	if !errors.Is(err, transport.ErrSelf) || errors.Is(err, transport.ErrCopy) {
		p.with(func(s *State) { s.CallFailed(address, err) })
		return
	}
	ownership := p.options.Locate(ctx, []string{address})[address]
	p.with(func(s *State) { s.ReachedSelf(address, ownership) })
}

// outgoing returns the report with which to call an address.
func (p *Pilot) outgoing(address string) (own ReplicaReport) {
	p.with(func(s *State) { own = s.ReportFor(s.levelAt(address)) })
	own.Dialed, own.Clock = address, p.options.WallClock()
	return own
}

// incoming records a call, and returns the reply.
func (p *Pilot) incoming(r ReplicaReport) (own ReplicaReport) {
	p.with(func(s *State) {
		s.Receive(r)
		own = s.ReportFor(r.Level)
	})
	own.Clock = p.options.WallClock()
	return own
}

// exchange makes one call on a stream, which it closes on error.
func (p *Pilot) exchange(ctx context.Context, address string, s *stream) error {
	stop := context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	defer stop()
	var reply ReplicaReport
	own := p.outgoing(address)
	err := s.send(&own)
	if err == nil {
		reply, err = s.receive()
	}
	if err != nil {
		_ = s.conn.Close()
		return err
	}
	p.with(func(state *State) { state.ReceiveReply(address, own.Uptime, reply) })
	p.Wake()
	wait.Wake(p.wakeLead)
	return nil
}

// Serve replies to the calls on a stream until it breaks, goes silent, or ctx ends.
func (p *Pilot) Serve(ctx context.Context, conn *transport.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	s := newStream(conn)
	idleMax := deadAfter*p.options.Interval + p.limit(callTimeout)
	for before := (ReplicaReport{}); conn.SetDeadline(time.Now().Add(idleMax)) == nil; {
		r, err := s.receive()
		if err != nil {
			return
		}
		own := p.incoming(r)
		if isNews(&before, &r) {
			p.Wake()
			wait.Wake(p.wakeLead)
		}
		before = r
		if s.send(&own) != nil {
			return
		}
	}
}

// isNews reports whether a report can change a decision right away. Most of those that a leader
// receives only show that their senders are alive.
func isNews(before, r *ReplicaReport) bool {
	return r.Ref != before.Ref || r.Leaving != before.Leaving || r.Cluster != before.Cluster ||
		r.Stopping != before.Stopping || r.Full != before.Full ||
		r.Member != before.Member || r.Roster != nil || len(r.Endings) != len(before.Endings)
}
