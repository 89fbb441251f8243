package forward

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport"
)

// ServerOptions connect a Server to its node.
type ServerOptions struct {
	Self             string // this node's ID
	Now              func() time.Duration
	HeartbeatTimeout time.Duration
	// Members are the only nodes that are served, even on open streams.
	Members *member.Table
	// Machine is this node's. Commands above its feature level are refused.
	Machine *machine.Machine
	// Propose passes one frame's commands to the proposer atomically. It returns false if they will
	// not be proposed.
	Propose func(from *Stream, commands []fsm.Encoded) bool
	Reading func() clock.Reading // zero if this node is not the leader
	// MajorityClock returns the wall-clock time on which most voters agree, or 0.
	MajorityClock func() api.WallTime
}

// A Server accepts commands from other nodes while this node is the leader. Otherwise their streams
// stay open but their commands are refused, and the senders connect to the new leader.
type Server struct {
	ServerOptions

	mu       sync.Mutex         // guards the fields below; never held across I/O
	streams  map[*Stream]string // with the other node's ID
	ended    uint64             // number of streams
	contacts map[member.Ref]contact
}

// NewServer returns a Server that has no streams yet.
func NewServer(o ServerOptions) *Server {
	return &Server{ServerOptions: o, streams: make(map[*Stream]string), contacts: make(map[member.Ref]contact)}
}

// Serve handles another node's frames until the connection breaks or ctx ends. readIndex returns an
// entry that covers everything acknowledged before its call, or zero if this node is not the
// leader.
//
// Nodes ping several times a second, so the frames after a long silence have been delayed, by the
// network or by a pause that machine time has not counted. Their clients might have retried them
// since. The stream then ends, and its node resends what is still wanted (S28).
func (f *Server) Serve(ctx context.Context, conn *transport.Conn, readIndex func() Committed) error {
	s := newStream(conn, f.Now)
	defer context.AfterFunc(ctx, s.close)()
	var reads sync.WaitGroup
	defer reads.Wait()
	f.add(s, conn.Peer.ID)
	defer f.remove(s)
	var in incoming
	peer := member.RefOf(conn.Peer)
	who, previous := peer.String(), f.Now()
	return s.serve(func(kind transport.FrameType, body []byte) (err error) {
		if !f.Members.IsServer(who) {
			return fmt.Errorf("node %s is not a member", who)
		}
		read := time.Duration(s.lastRead.Load())
		//fault:stale-frame-proposed false
		if read-previous > caller.RetryAfter {
			return fmt.Errorf("nothing was read from node %s for %v", who, read-previous)
		}
		previous = read
		f.noteContact(peer)
		switch kind {
		case framePing:
			applied, ok := onlyNumber(body)
			if !ok {
				return errMalformed(kind, conn.Peer.ID)
			}
			f.notePing(peer, api.Index(applied))
			s.sendFrame(framePong, appendPong(nil, pong{f.Reading(), f.MajorityClock(), append(f.Alive(), f.Self)}))
		case frameRead:
			id, ok := onlyNumber(body)
			if !ok {
				return errMalformed(kind, conn.Peer.ID)
			}
			reads.Go(func() { s.sendFrame(frameCommitted, appendCommitted(nil, readIndex(), id)) })
		case frameCommands:
			if err := in.decode(body); err != nil {
				return fmt.Errorf("commands from node %s: %w", conn.Peer.ID, err)
			}
			f.handleCommands(s, &in)
		default:
			return fmt.Errorf("node %s sent unexpected frame type %d", conn.Peer.ID, kind)
		}
		return nil
	})
}

// onlyNumber decodes a payload that is exactly one uvarint.
func onlyNumber(body []byte) (n uint64, ok bool) {
	rest, ok := takeNumbers(body, &n)
	return n, ok && len(rest) == 0
}

func errMalformed(kind transport.FrameType, from string) error {
	return fmt.Errorf("malformed frame of type %d from node %s", kind, from)
}

// incoming holds one frame's commands, which are decoded for validation but passed on encoded. It
// is reused across frames.
type incoming struct {
	body     []byte
	commands []api.Command
	ends     []int
	encoded  []fsm.Encoded
}

func (in *incoming) decode(body []byte) (err error) {
	in.body = body
	in.commands, in.ends, err = fsm.DecodeCommands(body, in.commands[:0], in.ends[:0])
	return err
}

// handleCommands validates commands and passes them to the proposer. Malformed commands get a
// rejection as their response. The leader must validate even if the sender has, because a malformed
// command in the log would stop every node.
func (f *Server) handleCommands(s *Stream, in *incoming) {
	// Only the leader may reject a command permanently: the real leader might have executed it.
	if !f.Propose(s, nil) {
		s.sendFrame(frameRefused, nil)
		return
	}
	level := f.Machine.Level()
	start := 0
	behind := false
	in.encoded = in.encoded[:0]
	for i := range in.commands {
		c, raw := &in.commands[i], in.body[start:in.ends[i]]
		start = in.ends[i]
		refusal := c.Validate(level)
		if refusal.Status == api.StatusLevel {
			// The sender has applied the entry that raises the level, and this node has not yet.
			behind = true
			continue
		}
		if refusal.Status != 0 {
			s.Return(&api.Outcome{Kind: api.OutcomeResponse, Key: c.Key(), Result: refusal}, api.Sum(raw), 0)
			s.Flush()
			continue
		}
		in.encoded = append(in.encoded, fsm.Encoded{Raw: raw, Op: c.Op, Session: c.Session, Sum: api.Sum(raw)})
	}
	if !f.Propose(s, in.encoded) || behind {
		s.sendFrame(frameRefused, nil)
	}
}

// RefuseAll notifies the other nodes that their pending commands may be lost and must be resent.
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

// Connected returns the IDs of the nodes whose streams have neither ended nor gone silent, and
// how many streams have ended so far.
func (f *Server) Connected() (ids []string, ended uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s, id := range f.streams {
		if s.sinceLastRead() <= silenceMax*f.HeartbeatTimeout {
			ids = append(ids, id)
		}
	}
	return ids, f.ended
}

func (f *Server) add(s *Stream, id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams[s] = id
}

func (f *Server) remove(s *Stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.streams, s)
	f.ended++
}
