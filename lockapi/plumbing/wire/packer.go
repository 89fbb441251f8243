package wire

import (
	"context"
	"encoding/binary"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A Packer batches the messages for one stream while the previous frame is being sent.
//
// A Packer is not safe for concurrent use: its owner's mutex must guard it.
type Packer struct {
	wake      chan struct{}
	heartbeat proto.Message // or nil
	complete  []proto.Message
	size      int // bytes in complete and in the current frame

	// The current frame: commands on a client, the rest on a server.
	commands, outcomes []byte
	refused            []*lockdv1.Refused
	hello              *lockdv1.Hello
	frameSize          int
}

// NewPacker returns a Packer for one stream.
func NewPacker() *Packer { return &Packer{wake: make(chan struct{}, 1)} }

// Size returns roughly how many bytes are waiting to be sent.
func (p *Packer) Size() int { return p.size }

// Command adds a command that api.AppendCommand has encoded.
func (p *Packer) Command(raw []byte) {
	p.commands = append(binary.AppendUvarint(p.commands, uint64(len(raw))), raw...)
	p.added(len(raw))
}

// Outcome adds a response or an event.
func (p *Packer) Outcome(o *api.Outcome) {
	before := len(p.outcomes)
	p.outcomes = api.AppendOutcome(p.outcomes, o)
	p.added(len(p.outcomes) - before)
}

// Response adds the backend's response to the command with key k: a result, or an error.
func (p *Packer) Response(k api.Key, r *api.Result, err error) {
	o := api.Outcome{Kind: api.OutcomeResponse, Key: k, Pos: -1, Result: *r}
	if err != nil {
		var refused *lockdv1.Refused
		o.Result, refused = convertError(err)
		if refused != nil {
			p.Refused(k, refused)
			return
		}
	}
	p.Outcome(&o)
}

// Refused adds a refusal of the command with key k. It takes ownership of m.
func (p *Packer) Refused(k api.Key, m *lockdv1.Refused) {
	m.Class = uint32(k.Class)
	m.Session, m.Seq = uint64(k.Session), uint64(k.Seq)
	p.refused = append(p.refused, m)
	p.added(refusedOverhead + proto.Size(m))
}

// Hello adds a hello. It replaces an earlier one in the same frame.
func (p *Packer) Hello(h *lockdv1.Hello) {
	p.hello = h
	p.added(1 + proto.Size(h))
}

// Heartbeat adds an empty frame, ahead of the waiting messages. Heartbeats do not pile up.
func (p *Packer) Heartbeat(empty proto.Message) {
	p.heartbeat = empty
	wait.Wake(p.wake)
}

func (p *Packer) added(size int) {
	if p.size == 0 {
		wait.Wake(p.wake)
	}
	p.size += size
	p.frameSize += size
	if p.frameSize >= packSize {
		p.seal()
	}
}

// seal completes the current frame. The next one is likely to be about as large.
func (p *Packer) seal() {
	if len(p.commands) > 0 {
		p.complete = append(p.complete, &lockdv1.ClientFrame{Commands: p.commands})
		p.commands = spareRoom(p.commands)
	} else {
		p.complete = append(p.complete, &lockdv1.ServerFrame{Hello: p.hello, Outcomes: p.outcomes, Refused: p.refused})
		p.hello = nil
		p.outcomes = spareRoom(p.outcomes)
		p.refused = nil
	}
	p.frameSize = 0
}

// spareRoom returns an empty buffer that does not overlap with the content of b.
func spareRoom(b []byte) []byte {
	if size := min(len(b), spareSizeMax); cap(b)-len(b) < size {
		return make([]byte, 0, size+size/4)
	}
	return b[len(b):]
}

// Take removes the waiting frames from the Packer and appends them to dst, in order.
func (p *Packer) Take(dst []proto.Message) []proto.Message {
	if p.heartbeat != nil {
		dst = append(dst, p.heartbeat)
		p.heartbeat = nil
	}
	if p.frameSize > 0 {
		p.seal()
	}
	dst = append(dst, p.complete...)
	clear(p.complete)
	p.complete, p.size = p.complete[:0], 0
	return dst
}

// Run sends frames until ctx ends or send fails. mu is the mutex that guards p. If taken is not
// nil, Run calls it with mu held whenever it has emptied p.
func (p *Packer) Run(ctx context.Context, mu *sync.Mutex, taken func(), send func(frame any) error) {
	var frames []proto.Message
	var gatherer wait.Gatherer
	size := func() int {
		mu.Lock()
		defer mu.Unlock()
		return p.size
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		}
		gatherer.Gather(size)
		mu.Lock()
		frames = p.Take(frames[:0])
		if taken != nil {
			taken()
		}
		mu.Unlock()
		for _, frame := range frames {
			if send(frame) != nil {
				return
			}
		}
		clear(frames)
	}
}
