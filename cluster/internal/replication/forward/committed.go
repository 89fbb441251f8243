package forward

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// Raft tells a follower what is committed only with the next entries, or some hundredths of a second later. Who waits until another node
// has applied an entry, as a read there does, would wait for that. So the leader says it on the streams, too.

// A Committed names an entry that is committed. Who has an entry with this index and term has all before it as they are committed.
type Committed struct {
	Index fsm.Index   // 0 is none
	Term  fsm.Term    // of the entry
	Now   fsm.Instant // for a read: the machine time at the leader
}

var errCommitted = errors.New("a notice of what is committed does not decode")

// appendCommitted encodes the body of a frameCommitted. read is the number of the read that it answers, or 0.
func appendCommitted(dst []byte, c Committed, read uint64) []byte {
	return appendNumbers(dst, uint64(c.Index), uint64(c.Term), uint64(c.Now), read)
}

func decodeCommitted(body []byte) (_ Committed, read uint64, err error) {
	var index, term, now uint64
	if rest, ok := takeNumbers(body, &index, &term, &now, &read); !ok || len(rest) > 0 || now > math.MaxInt64 {
		return Committed{}, 0, errCommitted
	}
	return Committed{fsm.Index(index), fsm.Term(term), fsm.Instant(now)}, read, nil
}

// Tell tells all other nodes that an entry is committed. For one that has fallen silent, notices would pile up; raft tells it when it is back.
func (f *Server) Tell(c Committed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.streams {
		if s.sinceLastRead() <= f.HeartbeatTimeout {
			s.sendFrame(frameCommitted, appendCommitted(nil, c, 0))
		}
	}
}

// A question is the latest call of Ask.
type question struct {
	mu     sync.Mutex // guards the fields below
	number uint64
	answer chan Committed // capacity 1
}

// askPause is how often Ask checks whether there is a stream to the leader.
const askPause = 5 * time.Millisecond

// Ask asks the leader for an entry that has everything before it which was acknowledged before the call. ok is false if the leader does not know, or has not answered
// when ctx ends. A second call takes the place of the first.
func (l *Link) Ask(ctx context.Context) (c Committed, ok bool) {
	s := l.stream.Load()
	for ; s == nil; s = l.stream.Load() { // it has not reached a new leader yet
		if !wait.For(ctx, nil, askPause) {
			return Committed{}, false
		}
	}
	answer := make(chan Committed, 1)
	l.question.mu.Lock()
	l.question.number++
	l.question.answer = answer
	number := l.question.number
	l.question.mu.Unlock()
	s.sendFrame(frameRead, appendNumbers(nil, number))
	select {
	case c = <-answer:
	case <-s.done:
	case <-ctx.Done():
	}
	return c, c.Index > 0
}

// committed handles a notice of the leader.
func (l *Link) committed(body []byte) error {
	c, read, err := decodeCommitted(body)
	if err != nil {
		return err
	}
	if c.Index > 0 {
		l.OnCommitted(c)
	}
	l.question.mu.Lock()
	defer l.question.mu.Unlock()
	if read == l.question.number && l.question.answer != nil {
		l.question.answer <- c
		l.question.answer = nil
	}
	return nil
}
