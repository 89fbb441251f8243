package raftpatch

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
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
	for _, s := range all.list() {
		if match(s) {
			s.Close()
		}
	}
}

func (all *Streams) list() []*raftStream {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.open))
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
// within the timeout, and both directions wait as long as the peer is working (working.go).
type raftStream struct {
	net.Conn
	peer  raft.ServerID
	boot  api.Nonce // the peer's boot ID
	layer *streamLayer

	hasWorked atomic.Bool // this node has dialed it, and has read a response

	// An accepted stream reads a request and writes its response in turn.
	accepted     bool
	inRequest    bool
	requestBegan time.Duration // since the layer's start
}

func (s *raftStream) Write(b []byte) (written int, err error) {
	if s.accepted {
		s.inRequest = false
	}
	for {
		if err := s.Conn.SetWriteDeadline(time.Now().Add(s.layer.Timeout)); err != nil {
			return written, err
		}
		n, err := s.Conn.Write(b[written:])
		written += n
		if n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, s.explain(err)
		}
	}
}

// explain marks the end of a stream that has worked. Its peer might only have restarted, even long
// ago, because nothing reads a pooled stream. If the peer is down, the next dial fails.
func (s *raftStream) explain(err error) error {
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) || !s.hasWorked.Load() {
		return err
	}
	return fmt.Errorf("%w: %w", hashilog.ErrStreamEnded, err)
}

func (s *raftStream) Read(b []byte) (int, error) {
	for {
		n, err := s.Conn.Read(b)
		if n > 0 && s.accepted {
			s.received()
		} else if n > 0 {
			s.hasWorked.Store(true)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || !s.peerIsWorking() {
			if err != nil {
				s.layer.Lost(s.peer)
			}
			return n, s.explain(err)
		}
		if err := s.Conn.SetReadDeadline(time.Now().Add(s.layer.Timeout)); err != nil {
			return 0, err
		}
	}
}

// peerIsWorking reports whether a response that is late can still be expected.
func (s *raftStream) peerIsWorking() bool {
	return time.Since(s.layer.follower(s.peer).working) < s.layer.Timeout || s.layer.elections.awaits(s.peer)
}

// Close closes and unregisters the stream.
func (s *raftStream) Close() error {
	s.layer.Streams.remove(s)
	return s.Conn.Close()
}
