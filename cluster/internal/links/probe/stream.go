package probe

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

const (
	frameMessage transport.FrameType = 1
	frameEcho    transport.FrameType = 2 // its receiver sends it back
	// messageSizeMax fits member.Max links with the longest IDs.
	messageSizeMax = 32 << 10
	// redialMax bounds the backoff for a voter that is down.
	redialMax = 4 * time.Second
	// A stream carries a probe every activeTicks while it is new, after a move, and while there are
	// clients to suffer from a bad leader. Otherwise it carries one every idleTicks.
	activeTicks, idleTicks = 2, 8
	// burst round trips per tick measure 5 % of packet loss within a few seconds.
	burst = 4
	// slowWrite is the write latency that a node reports at every tick. If all disks stall at once,
	// the leader must learn that before it blames its own.
	slowWrite = 100 * time.Millisecond
)

// A message is both the probe and its response.
type message struct {
	placement.LatencyReport
	Move  placement.Move `json:"move"`
	Leads uint64         `json:"leads,omitempty"` // the term in which the sender leads
	Clock api.WallTime   `json:"clock,omitempty"` // the sender's, for the token floor
	Way   Way            `json:"way,omitzero"`
}

var errMessage = errors.New("malformed probe")

func decode(kind transport.FrameType, body []byte) (m message, err error) {
	if kind != frameMessage || len(body) > messageSizeMax || json.Unmarshal(body, &m) != nil ||
		!m.Valid() || !m.Move.Valid() {
		return message{}, errMessage
	}
	return m, nil
}

type stream struct {
	conn net.Conn
	in   *transport.FrameReader
	out  *transport.FrameWriter
}

// open returns a stream that lasts until ctx ends or done is called.
func open(ctx context.Context, conn net.Conn) (_ stream, done func()) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	return stream{conn, transport.NewFrameReader(conn), transport.NewFrameWriter(conn)}, func() {
		stop()
		conn.Close()
	}
}

// exchange sends a message, and waits for the peer's next one.
func (s stream) exchange(m message) (message, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return message{}, err
	}
	if err := s.out.Write(frameMessage, body); err != nil {
		return message{}, err
	}
	return s.receive()
}

// receive also returns echoes, and sets the deadline for the next write.
func (s stream) receive() (message, error) {
	if err := s.conn.SetDeadline(time.Now().Add(freshFor)); err != nil {
		return message{}, err
	}
	kind, body, err := s.in.Read()
	for err == nil && kind == frameEcho {
		if err = s.out.Write(frameEcho, body); err == nil {
			kind, body, err = s.in.Read()
		}
	}
	if err != nil {
		return message{}, err
	}
	return decode(kind, body)
}

func (p *Prober) message() message {
	return message{
		LatencyReport: p.report(), Move: p.LastMove(), Leads: p.LeadingTerm(), Clock: p.Peers.WallClock(),
		Way: p.announcedWay(),
	}
}

// Serve responds to another voter's probes until the stream breaks or ctx ends. It closes conn.
func (p *Prober) Serve(ctx context.Context, conn *transport.Conn) {
	s, done := open(ctx, conn)
	defer done()
	for m, err := s.receive(); err == nil; m, err = s.exchange(p.message()) {
		p.record(member.RefOf(conn.Peer), m, nil)
		p.OnLeader(p.leader())
	}
}

// maintain probes one voter until ctx ends. It logs nothing, since Raft reports unreachable voters.
func (p *Prober) maintain(ctx context.Context, who member.Ref, due <-chan struct{}) {
	var trips placement.RoundTrips
	for failures := 0; ctx.Err() == nil; failures++ {
		at, _ := p.Peers.Locate(who.ID) // without an address, the dial fails
		if conn, err := p.Peers.DialAt(ctx, transport.KindProbe, at); err == nil {
			failures = 0
			p.measure(ctx, conn, due, &trips)
			p.forgetSuccess(who)
		}
		wait.For(ctx, nil, wait.Backoff(failures, wait.Beat, redialMax))
	}
}

// wanted returns how many round trips to make at a tick. A healthy cluster pays for few.
func (p *Prober) wanted(tick int, trips *placement.RoundTrips) int {
	if trips.Suspect() {
		return burst
	}
	every := idleTicks
	switch {
	case p.report().Write >= slowWrite, p.announcedWay().For != nil:
		every = 1
	case tick < idleTicks, p.LastMove().Age < freshFor, p.Active():
		every = activeTicks
	}
	if tick%every != 0 {
		return 0
	}
	return 1
}

// measure sends probes until the stream breaks or ctx ends. It closes conn.
func (p *Prober) measure(ctx context.Context, conn *transport.Conn, due <-chan struct{}, trips *placement.RoundTrips) {
	s, done := open(ctx, conn)
	defer done()
	for tick := 0; ; tick++ {
		for range p.wanted(tick, trips) {
			own := p.message()
			sent := p.Now()
			response, err := s.exchange(own)
			if err != nil {
				return
			}
			now := p.Now()
			trips.Add(now, now-sent, max(own.PeakDelay, response.PeakDelay))
			link := trips.Link()
			p.record(member.RefOf(conn.Peer), response, &link)
			p.OnLeader(p.leader())
		}
		select {
		case <-due:
		case <-ctx.Done():
			return
		}
	}
}
