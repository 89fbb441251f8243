package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A filtered is what a node sends on a session's stream, without some events.
type filtered struct {
	io.Writer // to the node; only for a WebSocket
	io.Closer

	from        *bufio.Reader
	passesEvent func() bool
	next        func() ([]byte, error) // reads and filters one message
	unread      []byte
}

func (f *filtered) Read(p []byte) (n int, err error) {
	for len(f.unread) == 0 {
		if f.unread, err = f.next(); err != nil {
			return 0, err
		}
	}
	n = copy(p, f.unread)
	f.unread = f.unread[n:]
	return n, nil
}

func (f *filtered) take(size int) ([]byte, error) {
	b := make([]byte, size)
	_, err := io.ReadFull(f.from, b)
	return b, err
}

// nextGRPCMessage reads a flag for compression, which nodes do not use, a size, and a ServerFrame.
func (f *filtered) nextGRPCMessage() ([]byte, error) {
	head, err := f.take(5)
	if err != nil {
		return nil, err
	}
	message, err := f.take(int(binary.BigEndian.Uint32(head[1:])))
	if err != nil {
		return nil, err
	}
	var frame lockdv1.ServerFrame
	if err := proto.Unmarshal(message, &frame); err != nil {
		return nil, err
	}
	var kept []byte
	for rest := frame.GetOutcomes(); len(rest) > 0; {
		var o api.Outcome
		n, err := api.DecodeClientOutcome(rest, &o)
		if err != nil {
			return nil, err
		}
		if o.Event == 0 || f.passesEvent() {
			kept = append(kept, rest[:n]...)
		}
		rest = rest[n:]
	}
	frame.Outcomes = kept
	message, err = proto.Marshal(&frame)
	return append(binary.BigEndian.AppendUint32(head[:1], uint32(len(message))), message...), err
}

// nextWebSocketFrame reads a frame of RFC 6455. A node's text messages each have one frame, of
// whole lines.
func (f *filtered) nextWebSocketFrame() ([]byte, error) {
	const finalText = 0x81
	head, err := f.take(2)
	if err != nil {
		return nil, err
	}
	size := int(head[1])
	if width := map[int]int{126: 2, 127: 8}[size]; width > 0 {
		long, err := f.take(width)
		if err != nil {
			return nil, err
		}
		head, size = append(head, long...), int(binary.BigEndian.Uint64(append(make([]byte, 8-width), long...)))
	}
	payload, err := f.take(size)
	if head[0] == finalText {
		for line := range bytes.Lines(payload) {
			if bytes.Contains(line, []byte(`"seen":`)) && !f.passesEvent() {
				// A node sends this for a missing event. The padding keeps the frame's size.
				line = bytes.TrimSuffix(line, []byte("\n"))
				copy(line, fmt.Sprintf("%-*s", len(line), `{"event":"behind"}`))
			}
		}
	}
	return append(head, payload...), err
}
