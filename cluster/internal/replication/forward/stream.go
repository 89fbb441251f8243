package forward

import (
	"encoding/binary"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// Frame types of a forward stream. The dialing node sends commands, pings and reads; the accepting
// node sends the other types.
const (
	_ transport.FrameType = iota
	// frameCommands carries concatenated encoded commands.
	frameCommands
	// frameOutcomes carries concatenated tagged outcomes: responses to this stream's commands, and
	// events for sessions whose latest command came on this stream.
	frameOutcomes
	// frameRefused means that commands on this stream without a response might never be proposed.
	// The receiver resends them.
	frameRefused
	// framePing carries the sender's applied index as a uvarint. The response is framePong.
	framePing
	// framePong carries the leader's clock.Reading, the majority's wall clock, and the
	// length-prefixed IDs of the live nodes.
	framePong
	// frameRead requests a read index. It carries the read's ID as a uvarint. The response is
	// frameCommitted.
	frameRead
	// frameCommitted carries a Committed and the ID of the read that it responds to, or 0.
	frameCommitted
)

const (
	// A chunk holds at most about chunkMax bytes and chunkItemsMax commands or outcomes. The item
	// limit is needed because renewals are tiny and a frame is decoded as a whole.
	chunkMax      = 256 << 10
	chunkItemsMax = fsm.CommandsMax / 2
	// streamBytesMax limits the write queue. If the other node falls further behind, the stream is
	// closed and a new one is opened.
	streamBytesMax = 64 << 20
)

// A chunk is a queued frame.
type chunk struct {
	kind  transport.FrameType
	body  []byte
	items int
}

// fits reports whether another item of this kind can be added.
func (c *chunk) fits(kind transport.FrameType) bool {
	return c.kind == kind && kind <= frameOutcomes && len(c.body) < chunkMax && c.items < chunkItemsMax
}

// A Stream is one end of a forward connection between two nodes. Any goroutine may add items, and
// one goroutine writes them. The writer can yield before a write, so that more items join it.
type Stream struct {
	conn *transport.Conn
	now  func() time.Duration

	mu     sync.Mutex // guards the fields below; never held across I/O
	queue  []chunk
	size   int
	spare  []byte // a written chunk's buffer, for reuse
	closed bool

	writer   sync.WaitGroup
	wake     chan struct{} // capacity 1; wakes the writer
	done     chan struct{} // closed when the stream is closed
	lastRead atomic.Int64  // when the last frame was received
}

// newStream returns a stream whose writer is already running, because the backlog may exceed its
// queue. The caller must serve or close it.
func newStream(conn *transport.Conn, now func() time.Duration) *Stream {
	s := &Stream{conn: conn, now: now, wake: make(chan struct{}, 1), done: make(chan struct{})}
	s.lastRead.Store(int64(now()))
	s.writer.Go(s.write)
	return s
}

// Put implements Sender: it sends a command to the leader at the other end.
func (s *Stream) Put(_ api.Op, _ api.SessionID, raw []byte) bool {
	ok := s.append(frameCommands, func(b []byte) []byte { return append(b, raw...) })
	s.Flush()
	return ok
}

// A tag identifies an outcome's command and entry.
type tag struct {
	sum uint32    // checksum of the command; 0 for an event
	at  api.Index // 0 if the command was rejected and is in no entry
}

// Return queues an outcome with its tag; Flush sends it. It returns false if the stream is closed.
func (s *Stream) Return(o *api.Outcome, sum uint32, at api.Index) bool {
	return s.append(frameOutcomes, func(b []byte) []byte {
		b = binary.LittleEndian.AppendUint32(b, sum)
		return api.AppendOutcome(binary.AppendUvarint(b, uint64(at)), o)
	})
}

// takeOutcome decodes the first outcome in body, as Return encodes it, and returns the rest.
func takeOutcome(body []byte, o *api.Outcome) (rest []byte, t tag, err error) {
	if len(body) < 4 {
		return nil, tag{}, io.ErrUnexpectedEOF
	}
	t.sum, rest = binary.LittleEndian.Uint32(body), body[4:]
	at, n := binary.Uvarint(rest)
	if n <= 0 {
		return nil, tag{}, io.ErrUnexpectedEOF
	}
	t.at, rest = api.Index(at), rest[n:]
	n, err = api.DecodeOutcome(rest, o)
	return rest[n:], t, err
}

// appendNumbers encodes numbers as uvarints.
func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// takeNumbers decodes the first numbers in body, and returns the rest.
func takeNumbers(body []byte, numbers ...*uint64) (rest []byte, ok bool) {
	for _, to := range numbers {
		n, size := binary.Uvarint(body)
		if size <= 0 {
			return nil, false
		}
		*to, body = n, body[size:]
	}
	return body, true
}

func (s *Stream) sendFrame(kind transport.FrameType, body []byte) {
	s.append(kind, func(b []byte) []byte { return append(b, body...) })
	s.Flush()
}

// append adds an item to the last chunk, or to a new one if it does not fit. It returns false if
// the stream is closed, and closes it if the queue is full.
func (s *Stream) append(kind transport.FrameType, add func([]byte) []byte) bool {
	s.mu.Lock()
	if s.closed || s.size > streamBytesMax {
		s.mu.Unlock()
		s.close()
		return false
	}
	n := len(s.queue)
	if n == 0 || !s.queue[n-1].fits(kind) {
		s.queue = append(s.queue, chunk{kind: kind, body: s.spare})
		s.spare = nil
		n++
	}
	last := &s.queue[n-1]
	before := len(last.body)
	last.body = add(last.body)
	last.items++
	s.size += len(last.body) - before
	s.mu.Unlock()
	return true
}

// Flush wakes the writer.
func (s *Stream) Flush() {
	wait.Wake(s.wake)
}

// close closes the stream. It is idempotent and safe for concurrent use.
func (s *Stream) close() {
	s.mu.Lock()
	first := !s.closed
	s.closed = true
	s.queue = nil
	s.size = 0
	s.mu.Unlock()
	if first {
		close(s.done)
		s.conn.Close()
	}
}

// queued returns how many bytes are waiting to be written.
func (s *Stream) queued() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

// write sends queued chunks until the stream is closed.
func (s *Stream) write() {
	defer s.close()
	w := transport.NewFrameWriter(s.conn)
	var taken []chunk
	var gatherer wait.Gatherer
	for {
		select {
		case <-s.wake:
		case <-s.done:
			return
		}
		gatherer.Gather(s.queued)
		s.mu.Lock()
		taken, s.queue = s.queue, taken[:0]
		s.size = 0
		s.mu.Unlock()
		for i := range taken {
			if err := w.Write(taken[i].kind, taken[i].body); err != nil {
				return
			}
		}
		s.mu.Lock()
		if len(taken) > 0 && cap(taken[0].body) <= 2*chunkMax {
			s.spare = taken[0].body[:0]
		}
		s.mu.Unlock()
		clear(taken)
	}
}

// serve calls take for each frame until the stream breaks or take fails, and then closes the
// stream. body is valid only during the call.
func (s *Stream) serve(take func(kind transport.FrameType, body []byte) error) error {
	defer s.writer.Wait()
	defer s.close()
	r := transport.NewFrameReader(s.conn)
	for {
		kind, body, err := r.Read()
		if err != nil {
			return err
		}
		s.lastRead.Store(int64(s.now()))
		if err := take(kind, body); err != nil {
			return err
		}
	}
}

// sinceLastRead returns the time since the last frame was received.
func (s *Stream) sinceLastRead() time.Duration {
	return s.now() - time.Duration(s.lastRead.Load())
}
