package forward

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// Raft notifies a follower of a commit only with the next entries, or tens of milliseconds later.
// That would delay anything that waits for a follower to apply an entry, such as a read on that
// follower. The leader therefore also announces commits on the forward streams.

// A Committed identifies a committed entry. A node that has this entry also has every committed
// entry before it.
type Committed struct {
	Index api.Index   // 0 means none
	Term  api.Term    // the entry's term
	Now   api.Instant // for a read: the leader's machine time
}

var errCommitted = errors.New("malformed commit notice")

// appendCommitted encodes a frameCommitted body. read is the ID of the read that it responds to, or
// 0.
func appendCommitted(dst []byte, c Committed, read uint64) []byte {
	return appendNumbers(dst, uint64(c.Index), uint64(c.Term), uint64(c.Now), read)
}

func decodeCommitted(body []byte) (_ Committed, read uint64, err error) {
	var index, term, now uint64
	if rest, ok := takeNumbers(body, &index, &term, &now, &read); !ok || len(rest) > 0 || now > math.MaxInt64 {
		return Committed{}, 0, errCommitted
	}
	return Committed{api.Index(index), api.Term(term), api.Instant(now)}, read, nil
}

// Announce notifies the other nodes that an entry is committed. It skips silent nodes, for which
// notices would pile up; Raft updates them when they return.
func (f *Server) Announce(c Committed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.streams {
		if s.sinceLastRead() <= f.HeartbeatTimeout {
			s.sendFrame(frameCommitted, appendCommitted(nil, c, 0))
		}
	}
}

// A readRequest is the latest call of ReadIndex.
type readRequest struct {
	mu       sync.Mutex // guards the fields below
	id       uint64
	response chan Committed // capacity 1
}

// streamPollInterval is how often ReadIndex checks for a stream to the leader.
const streamPollInterval = 5 * time.Millisecond

// ReadIndex asks the leader for an entry that covers everything acknowledged before the call. ok is
// false if the leader cannot provide one or ctx ends first. A second call supersedes the first.
func (l *Link) ReadIndex(ctx context.Context) (c Committed, ok bool) {
	s := l.stream.Load()
	for ; s == nil; s = l.stream.Load() { // not yet connected to a new leader
		if !wait.For(ctx, nil, streamPollInterval) {
			return Committed{}, false
		}
	}
	response := make(chan Committed, 1)
	l.read.mu.Lock()
	l.read.id++
	l.read.response = response
	id := l.read.id
	l.read.mu.Unlock()
	s.sendFrame(frameRead, appendNumbers(nil, id))
	select {
	case c = <-response:
	case <-s.done:
	case <-ctx.Done():
	}
	return c, c.Index > 0
}

// committed handles a commit notice from the leader.
func (l *Link) committed(body []byte) error {
	c, read, err := decodeCommitted(body)
	if err != nil {
		return err
	}
	if c.Index > 0 {
		l.OnCommitted(c)
	}
	l.read.mu.Lock()
	defer l.read.mu.Unlock()
	if read == l.read.id && l.read.response != nil {
		l.read.response <- c
		l.read.response = nil
	}
	return nil
}
