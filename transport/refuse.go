package transport

import (
	"bufio"
	"encoding/binary"
	"io"
	"time"
)

// refuse sends text as a refusal in protocol p and closes c. code is the status code for gRPC
// clients. outdated, if not nil, reports whether the reason for the refusal has ended.
func refuse(c *conn, p Protocol, text, code string, outdated func() bool) {
	defer c.Close()
	switch {
	case text == "":
	case p.Name == GRPC.Name:
		refuseCall(c, text, code, outdated)
	default:
		sendLast(c, text)
	}
}

// sendLast writes the last bytes of a connection and lingers, taking at most lingerTimeout.
func sendLast(c *conn, text string) {
	if c.SetDeadline(time.Now().Add(lingerTimeout)) != nil {
		return
	}
	if _, err := io.WriteString(c, text); err == nil {
		linger(c)
	}
}

// linger half-closes c and drains its input. Closing it with unread data would cause a TCP reset,
// and the peer might miss what was sent.
func linger(c *conn) {
	if c.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c, lingerSizeMax)
	}
}

// refuseCall fails the first call on a gRPC connection. A connection-level error such as GOAWAY is
// never shown to the user, and makes the client reconnect hundreds of times a second, because it
// retries calls that never started (grpc-go 1.85).
//
// That retry is right if the refusal is outdated when the call arrives, which can be seconds later.
func refuseCall(c *conn, text, code string, outdated func() bool) {
	// The call comes a round trip after the first bytes, so it gets as much time as they did.
	if c.SetDeadline(time.Now().Add(c.port.options.sniffTimeout)) != nil {
		return
	}
	if _, err := io.WriteString(c, http2Frame(frameSettings, 0, 0, "")); err != nil {
		return
	}
	in := bufio.NewReader(io.LimitReader(c, lingerSizeMax))
	if _, err := in.Discard(len(GRPC.Prefixes[0])); err != nil {
		return
	}
	for {
		var header [9]byte
		if _, err := io.ReadFull(in, header[:]); err != nil {
			return
		}
		if _, err := in.Discard(int(binary.BigEndian.Uint32(header[:]) >> 8)); err != nil {
			return
		}
		if header[3] != frameHeaders {
			continue
		}
		if outdated != nil && outdated() {
			sendLast(c, http2Frame(frameGoAway, 0, 0, nothingProcessed))
			return
		}
		stream := binary.BigEndian.Uint32(header[5:])
		sendLast(c, http2Frame(frameHeaders, flagsWhole, stream, callError(text, code)))
		return
	}
}

// HTTP/2 constants from RFC 9113.
const (
	frameHeaders  = 1
	frameSettings = 4
	frameGoAway   = 7
	flagsWhole    = 0x1 | 0x4 // END_STREAM and END_HEADERS
	// nothingProcessed is a GOAWAY payload: last stream 0, and no error.
	nothingProcessed = "\x00\x00\x00\x00\x00\x00\x00\x00"
)

// http2Frame encodes a frame whose payload is under 64 KiB.
func http2Frame(kind, flags byte, stream uint32, payload string) string {
	b := []byte{0, byte(len(payload) >> 8), byte(len(payload)), kind, flags}
	return string(binary.BigEndian.AppendUint32(b, stream)) + payload
}

// gRPC status codes.
const (
	codeFailedPrecondition = "9" // clients do not retry
	codeUnavailable        = "14"
)

// callError encodes the headers of a failed gRPC call. Each is a literal without Huffman coding
// (RFC 7541, 6.2.2), except :status 200, which is entry 8 in the static table.
func callError(text, code string) string {
	all := "\x88"
	for _, header := range [][2]string{{"content-type", "application/grpc"}, {"grpc-status", code},
		{"grpc-message", text}} {
		all += "\x00" + hpackString(header[0]) + hpackString(header[1])
	}
	return all
}

// hpackString encodes s with its length, whose first byte has seven bits (RFC 7541, 5.1).
func hpackString(s string) string {
	const firstMax = 127
	length := []byte{byte(min(len(s), firstMax))}
	if len(s) >= firstMax {
		length = binary.AppendUvarint(length, uint64(len(s)-firstMax))
	}
	return string(length) + s
}
