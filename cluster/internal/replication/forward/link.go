package forward

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/transport"
)

const (
	// redialMin and redialMax bound the backoff before redialing the leader.
	redialMin = 20 * time.Millisecond
	redialMax = time.Second
	// pingsPerTimeout is how many pings are sent in one heartbeat timeout, at least.
	pingsPerTimeout = 2.8
	// pingMax is the longest interval between pings. Pongs carry the machine time, from which a
	// node computes request deadlines.
	pingMax = wait.Beat
	// silenceMax is how many heartbeat timeouts the leader may be silent before its stream is
	// closed.
	silenceMax = 3
)

// A Link routes this node's commands to the leader: into the local inbox if this node is the
// leader, and otherwise over a stream, on which the leader returns the outcomes.
type Link struct {
	Options

	stream  atomic.Pointer[Stream]   // to the leader, or nil
	refused atomic.Bool              // the leader has refused commands on this stream
	alive   atomic.Pointer[[]string] // from the leader's last pong
	heardAt atomic.Int64             // this leader's last frame, or the opening of the first stream to it; or 0

	read readRequest

	// Reused by the one goroutine that reads the stream.
	outcomes  []api.Outcome
	tags      []tag
	responses pending.Responses
}

// Options configure a Link.
type Options struct {
	Pending *PendingCommands
	// OnEvents receives the outcomes that the leader returns, before responses are delivered.
	OnEvents func([]api.Outcome)
	// OnReading receives the leader's machine time, at least once per heartbeat timeout.
	OnReading func(clock.Reading)
	// OnMajorityClock receives the leader's ServerOptions.MajorityClock, equally often.
	OnMajorityClock func(api.WallTime)
	// OnCommitted receives the leader's commit notices. It must not block.
	OnCommitted func(Committed)
	// Machine is this node's. While it has a mismatch, the leader's outcomes are dropped, and their
	// commands stay pending.
	Machine          *machine.Machine
	Dial             func(ctx context.Context, address string) (*transport.Conn, error)
	Now              func() time.Duration
	HeartbeatTimeout time.Duration
	Logger           *slog.Logger
}

// A Destination is a leader to send commands to.
type Destination struct {
	ID, Address string // empty if no leader is known
	Local       Sender // this node's inbox if it leads, otherwise nil
}

func NewLink(o Options) *Link { return &Link{Options: o} }

// Run routes this node's commands to one leader until ctx ends, and reconnects whenever the stream
// breaks. It returns immediately if no leader is known. Calls must not overlap.
func (l *Link) Run(ctx context.Context, to Destination) {
	if to.Local != nil {
		l.Pending.SetRoute(to.Local)
		<-ctx.Done()
		l.Pending.SetRoute(nil)
		return
	}
	defer l.heardAt.Store(0)
	for failures := 0; to.ID != "" && ctx.Err() == nil; {
		if l.streamTo(ctx, to) {
			failures = 0
		} else {
			failures++
		}
		wait.For(ctx, nil, min(redialMax, redialMin<<min(failures, 10)))
	}
}

// streamTo opens a stream to the leader and serves it until it breaks or ctx ends. It returns false
// if the leader was unreachable.
func (l *Link) streamTo(ctx context.Context, at Destination) bool {
	conn, err := l.Dial(ctx, at.Address)
	if err != nil {
		if ctx.Err() == nil {
			l.Logger.Info("cannot reach the leader", "leader", at.ID, "address", at.Address, "error", err)
		}
		return false
	}
	if conn.Peer.ID != at.ID {
		conn.Close()
		l.Logger.Info("another node has the leader's address", "leader", at.ID, "address", at.Address, "found", conn.Peer.ID)
		return false
	}
	s := newStream(conn, l.Now)
	defer context.AfterFunc(ctx, s.close)()
	l.heardAt.CompareAndSwap(0, int64(l.Now()))
	l.refused.Store(false)
	l.stream.Store(s)
	l.Pending.SetRoute(s)
	l.ping(s)
	err = s.serve(l.handleFrame)
	l.Pending.SetRoute(nil)
	l.stream.Store(nil)
	l.alive.Store(nil)
	if ctx.Err() == nil {
		l.Logger.Info("stream to the leader broke", "leader", at.ID, "error", err)
	}
	return true
}

// Connected reports whether there is a stream to the leader.
func (l *Link) Connected() bool { return l.stream.Load() != nil }

// Unanswered reports whether the leader has accepted a stream, but not responded to the recent
// pings. They queue behind commands, so none of those reaches it either.
func (l *Link) Unanswered() bool {
	at := time.Duration(l.heardAt.Load())
	return at > 0 && l.Now()-at > l.HeartbeatTimeout+pingMax
}

// Alive returns the IDs of the nodes that the leader considers alive, or nil if there is no leader.
func (l *Link) Alive() []string {
	if alive := l.alive.Load(); alive != nil {
		return *alive
	}
	return nil
}

// ping sends this node's applied index to the leader.
func (l *Link) ping(s *Stream) {
	s.sendFrame(framePing, appendNumbers(nil, uint64(l.Machine.AppliedIndex())))
}

// handleFrame handles a frame from the leader.
func (l *Link) handleFrame(kind transport.FrameType, body []byte) error {
	l.heardAt.Store(int64(l.Now()))
	switch kind {
	case frameOutcomes:
		if l.Machine.Mismatch() != nil {
			return nil
		}
		l.outcomes, l.tags = l.outcomes[:0], l.tags[:0]
		for len(body) > 0 {
			var (
				o   api.Outcome
				t   tag
				err error
			)
			if body, t, err = takeOutcome(body, &o); err != nil {
				return fmt.Errorf("outcomes: %w", err)
			}
			l.outcomes, l.tags = append(l.outcomes, o), append(l.tags, t)
		}
		// Deliver events first, so that an attaching client gets its missed events with the
		// response.
		l.OnEvents(l.outcomes)
		l.Pending.fromLeader(l.outcomes, l.tags, &l.responses)
		l.responses.Deliver()
	case frameRefused:
		l.refused.Store(true)
	case framePong:
		p, err := decodePong(body)
		if err != nil {
			return err
		}
		if p.reading.Time > 0 {
			l.OnReading(p.reading)
		}
		l.OnMajorityClock(p.majority)
		l.alive.Store(&p.alive)
	case frameCommitted:
		return l.committed(body)
	default:
		return fmt.Errorf("unexpected frame type %d from the leader", kind)
	}
	return nil
}

// Maintain pings the leader, closes a silent stream, and resends refused or overdue commands until
// ctx ends.
func (l *Link) Maintain(ctx context.Context) {
	interval := min(time.Duration(float64(l.HeartbeatTimeout)/pingsPerTimeout), pingMax)
	for wait.For(ctx, nil, wait.Tick(interval)) {
		if s := l.stream.Load(); s != nil {
			if s.sinceLastRead() > silenceMax*l.HeartbeatTimeout {
				s.close()
				continue
			}
			l.ping(s)
		}
		why := responseOverdue
		if l.refused.Swap(false) {
			why = leaderRefused
		}
		l.Pending.resend(why)
	}
}
