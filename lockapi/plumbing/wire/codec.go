package wire

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// Codec returns the server's gRPC codec: protobuf, with support for Counted, Encoded and Received
// messages.
func Codec() encoding.CodecV2 {
	room := make([]byte, 0, endRoom)
	return codec{encoding.GetCodecV2(proto.Name), &room}
}

type codec struct {
	messages encoding.CodecV2
	end      *[]byte // empty; the last buffer of each Counted message
}

const (
	// endRoom is the minimum capacity at which package mem reports that a buffer was freed.
	endRoom = 2 << 10
	// countedOverhead is roughly the memory that a call holds until its client has read the reply.
	countedOverhead = 4 << 10
)

// A Counted is a server message whose size counts against a quota. Take is called when it is
// encoded, and Free when the client has read it or the stream has ended. gRPC keeps it in memory
// until then, even after the handler returns. If Take fails, so does Marshal. (If a stream is reset
// just as gRPC accepts the message, Free might not be called until the connection closes.)
type Counted struct {
	Message any
	Take    func(bytes int) error
	Free    func(bytes int)
	size    int
}

// A Received stands for a client's message whose size counts against a quota.
type Received interface {
	// Admit returns the message to decode into, or nil to drop the bytes. It returns no error,
	// because gRPC would report that as an internal one.
	Admit(bytes int) (message any)
}

// An Encoded is a message that is encoded before it reaches gRPC, so that its size is known.
type Encoded mem.BufferSlice

// Put implements mem.BufferPool: it is called when the last buffer is freed.
func (m *Counted) Put(*[]byte) { m.Free(m.size) }

// Get implements mem.BufferPool. It is never called.
func (m *Counted) Get(size int) *[]byte { return mem.DefaultBufferPool().Get(size) }

// Name implements encoding.CodecV2. Peers see ordinary protobuf.
func (codec) Name() string { return proto.Name }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(Encoded); ok {
		return mem.BufferSlice(m), nil
	}
	if m, ok := v.(*Counted); ok {
		data, err := c.Marshal(m.Message)
		if err != nil {
			return nil, err
		}
		m.size = data.Len() + countedOverhead
		if err := m.Take(m.size); err != nil {
			data.Free()
			return nil, err
		}
		return append(data, mem.NewBuffer(c.end, m)), nil
	}
	return c.messages.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if r, ok := v.(Received); ok {
		v = r.Admit(data.Len())
		if v == nil {
			return nil
		}
	}
	return c.messages.Unmarshal(data, v)
}
