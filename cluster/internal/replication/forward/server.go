package forward

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

// ServerOptions are what a Server needs of its node.
type ServerOptions struct {
	Self             string // its id
	Now              func() time.Duration
	HeartbeatTimeout time.Duration
	// IsMember tells whether a node is a member with its data directory (a member.Ref). Others are not served, even if their streams are open.
	IsMember func(who string) bool
	// Propose passes the commands of one frame to the proposer, all or none. It returns false if
	// none of them will be proposed.
	Propose func(from *Stream, commands []fsm.Encoded) bool
	Level   func() fsm.Level               // commands of a higher feature level are refused
	Time    func() (fsm.Term, fsm.Instant) // of this leader, and machine time; zeros if this node does not lead
	// Read returns an entry that has everything before it which was acknowledged before the call; zero if this node does not lead.
	Read func() Committed
}

// A Server accepts commands from other nodes while this one leads. Their streams stay open when it
// does not lead; commands on them are then refused, and the other node connects to the new leader.
type Server struct {
	ServerOptions

	mu       sync.Mutex // guards the fields below; never held across I/O
	streams  map[*Stream]struct{}
	contacts map[member.Ref]contact
}

// NewServer returns a Server that has no streams yet.
func NewServer(o ServerOptions) *Server {
	return &Server{ServerOptions: o, streams: make(map[*Stream]struct{}), contacts: make(map[member.Ref]contact)}
}

// Serve handles the frames of another node until the connection breaks or ctx ends.
func (f *Server) Serve(ctx context.Context, conn *transport.Conn) error {
	s := newStream(conn, f.Now)
	defer context.AfterFunc(ctx, s.close)()
	var reads sync.WaitGroup
	defer reads.Wait()
	f.add(s)
	defer f.remove(s)
	var in incoming
	peer := member.RefOf(conn.Peer)
	who := peer.String()
	return s.serve(func(kind transport.FrameType, body []byte) (err error) {
		if !f.IsMember(who) {
			return fmt.Errorf("node %s is no member, or not any more", who)
		}
		f.noteContact(peer)
		var number, write uint64
		if kind == framePing || kind == frameRead {
			numbers := []*uint64{&number, &write}
			if kind == frameRead {
				numbers = numbers[:1]
			}
			if rest, ok := takeNumbers(body, numbers...); !ok || len(rest) > 0 {
				return fmt.Errorf("a frame of kind %d of node %s does not decode", kind, conn.Peer.ID)
			}
		}
		switch kind {
		case framePing:
			f.notePing(peer, fsm.Index(number), time.Duration(min(write, writeTimeMax))*time.Microsecond)
			term, now := f.Time()
			s.sendFrame(framePong, appendPong(nil, term, now, append(f.Alive(), f.Self)))
			return nil
		case frameRead:
			reads.Go(func() { s.sendFrame(frameCommitted, appendCommitted(nil, f.Read(), number)) })
			return nil
		case frameCommands:
			if err := in.decode(body); err != nil {
				return fmt.Errorf("commands of node %s: %w", conn.Peer.ID, err)
			}
			f.handleCommands(s, &in)
			return nil
		default:
			return fmt.Errorf("node %s sent a frame of kind %d, which is not for a leader", conn.Peer.ID, kind)
		}
	})
}

// incoming holds the commands of one frame. They are decoded to be checked, but passed on in their
// encoded form. It is reused for the next frame.
type incoming struct {
	body     []byte
	commands []fsm.Command
	ends     []int
	encoded  []fsm.Encoded
}

func (in *incoming) decode(body []byte) (err error) {
	in.body = body
	in.commands, in.ends, err = fsm.DecodeCommands(body, in.commands[:0], in.ends[:0])
	return err
}

// handleCommands checks commands and passes them on to be proposed. The leader must check them,
// even if the other node has done so: a malformed command in the log would stop every node.
// Malformed commands are answered with the refusal.
func (f *Server) handleCommands(s *Stream, in *incoming) {
	// A node that does not lead must not refuse a command for good: the leader may have executed it.
	if !f.Propose(s, nil) {
		s.sendFrame(frameRefused, nil)
		return
	}
	level, start, behind := f.Level(), 0, false
	in.encoded = in.encoded[:0]
	for i := range in.commands {
		c, raw := &in.commands[i], in.body[start:in.ends[i]]
		start = in.ends[i]
		refusal := c.Validate(level)
		if refusal.Status == fsm.StatusLevel {
			// The other node has applied the entry that allows it, and this one has not yet.
			behind = true
			continue
		}
		if refusal.Status != 0 {
			s.Return(&fsm.Outcome{Kind: fsm.OutcomeResponse, Key: c.Key(), Result: refusal}, fsm.Sum(raw), 0)
			s.Flush()
			continue
		}
		in.encoded = append(in.encoded, fsm.Encoded{Raw: raw, Op: c.Op, Session: c.Session, Sum: fsm.Sum(raw)})
	}
	if !f.Propose(s, in.encoded) || behind {
		s.sendFrame(frameRefused, nil)
	}
}

// RefuseAll tells all other nodes that their unanswered commands may be lost, so that they send
// them again.
func (f *Server) RefuseAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.streams {
		s.sendFrame(frameRefused, nil)
	}
}

// Count returns the number of open streams from other nodes.
func (f *Server) Count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.streams)
}

func (f *Server) add(s *Stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams[s] = struct{}{}
}

func (f *Server) remove(s *Stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.streams, s)
}
