package raftpatch

import (
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Streams is the set of a node's open Raft streams. It exists before the Transport, because the
// peers through which that dials must be able to close them. The zero value is empty.
type Streams struct {
	mu   sync.Mutex // guards the field below
	open map[*raftStream]struct{}
}

// Close closes the streams to and from a member. If except is not zero, it keeps those of the
// process with that boot ID.
func (all *Streams) Close(of member.Ref, except api.Nonce) {
	all.closeIf(func(s *raftStream) bool {
		return s.peer == of.Server() && (except == api.Nonce{} || s.boot != except)
	})
}

// closeIf closes the streams for which match returns true.
func (all *Streams) closeIf(match func(*raftStream) bool) {
	all.mu.Lock()
	open := slices.Collect(maps.Keys(all.open))
	all.mu.Unlock()
	for _, s := range open {
		if match(s) {
			s.Close()
		}
	}
}

func (all *Streams) add(s *raftStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = make(map[*raftStream]struct{})
	}
	all.open[s] = struct{}{}
}

func (all *Streams) remove(s *raftStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, s)
}

// A raftStream is one Raft connection. Raft sets a single deadline for a whole snapshot, which is
// too long if the peer has vanished and too short if it is slow. Here each write must make progress
// in time, and a read waits as long as the peer is receiving, installing or writing what it was
// sent.
type raftStream struct {
	net.Conn
	peer    raft.ServerID
	boot    api.Nonce // the peer's boot ID
	layer   *streamLayer
	backlog backlog
}

func (s *raftStream) Write(b []byte) (written int, err error) {
	timeout := s.timeFor(s.backlog.add(len(b), time.Now()))
	for {
		if err := s.Conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return written, err
		}
		n, err := s.Conn.Write(b[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		if n == 0 {
			s.timedOut()
			return written, err
		}
	}
}

func (s *raftStream) Read(b []byte) (int, error) {
	for {
		n, err := s.Conn.Read(b)
		if err == nil {
			s.responded()
			return n, nil
		}
		late := errors.Is(err, os.ErrDeadlineExceeded)
		if !late || !s.peerIsWorking() {
			if late {
				s.timedOut()
			}
			s.layer.Lost(s.peer)
			return n, err
		}
		if err := s.Conn.SetReadDeadline(time.Now().Add(s.layer.Timeout)); err != nil {
			return 0, err
		}
	}
}

// peerIsWorking reports whether a response that is late can still be expected.
func (s *raftStream) peerIsWorking() bool {
	return time.Since(s.layer.follower(s.peer).installing) < s.layer.Timeout || s.layer.elections.awaits(s.peer) ||
		s.mightBeReceiving()
}

// Close closes and unregisters the stream.
func (s *raftStream) Close() error {
	s.layer.Streams.remove(s)
	return s.Conn.Close()
}
