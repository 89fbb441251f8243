package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrFrame means that a frame is malformed, too large or corrupt. The stream is unusable: close it
// and resend on a new one.
var ErrFrame = errors.New("bad frame")

// FrameType identifies the content of a frame. The package that uses the stream defines the
// numbers.
type FrameType uint8

const (
	frameHeaderSize  = 5 // length u32, type u8
	frameTrailerSize = 4 // CRC-32C of header and payload
	// frameChunkSize is how much memory is allocated for a frame before its data arrives. A peer
	// that announces a large frame and sends nothing costs no more than this.
	frameChunkSize = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A FrameReader reads frames from a stream. A frame is a u32 payload length, a u8 type, the
// payload, and a CRC-32C of all three, little-endian. The reader buffers, so nothing else can read
// from the stream afterwards. It is not safe for concurrent use.
type FrameReader struct {
	in     *bufio.Reader
	header [frameHeaderSize]byte
	buffer []byte // reused between frames
}

// NewFrameReader returns a reader of frames from r. The peer must be authenticated: see Accept.
func NewFrameReader(r io.Reader) *FrameReader {
	return &FrameReader{in: bufio.NewReaderSize(r, frameChunkSize)}
}

// Read returns the next frame. The caller may change the payload, which is valid until the next
// Read. The error is io.EOF if the stream ended between two frames, io.ErrUnexpectedEOF if it ended
// within one, ErrFrame if the data is not a valid frame, or an error of the stream.
func (r *FrameReader) Read() (FrameType, []byte, error) {
	if _, err := io.ReadFull(r.in, r.header[:]); err != nil {
		return 0, nil, err
	}
	size := binary.LittleEndian.Uint32(r.header[:])
	if size > FrameSizeMax {
		return 0, nil, fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrFrame, size, FrameSizeMax)
	}
	if err := r.fill(int(size) + frameTrailerSize); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, err
	}
	payload, trailer := r.buffer[:size], r.buffer[size:]
	sum := crc32.Update(crc32.Checksum(r.header[:], castagnoli), castagnoli, payload)
	if sum != binary.LittleEndian.Uint32(trailer) {
		return 0, nil, fmt.Errorf("%w: checksum mismatch", ErrFrame)
	}
	return FrameType(r.header[4]), payload, nil
}

// fill reads size bytes into the buffer, which grows only as data arrives.
func (r *FrameReader) fill(size int) error {
	r.buffer = r.buffer[:0]
	for len(r.buffer) < size {
		had := len(r.buffer)
		if had == cap(r.buffer) {
			r.buffer = append(make([]byte, 0, min(size, max(2*had, frameChunkSize))), r.buffer...)
		}
		r.buffer = r.buffer[:min(size, cap(r.buffer))]
		if _, err := io.ReadFull(r.in, r.buffer[had:]); err != nil {
			return err
		}
	}
	return nil
}

// A FrameWriter writes frames to a stream. It is not safe for concurrent use.
type FrameWriter struct {
	out    io.Writer
	buffer []byte // reused between frames
}

// NewFrameWriter returns a writer of frames to w.
func NewFrameWriter(w io.Writer) *FrameWriter { return &FrameWriter{out: w} }

// Write sends one frame with a single Write to the stream. The payload is the concatenation of
// parts, which are not retained. ErrFrame means that the payload exceeds FrameSizeMax and nothing
// was sent. After any other error, part of the frame might have been sent, and the stream is
// unusable.
func (w *FrameWriter) Write(t FrameType, parts ...[]byte) error {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size > FrameSizeMax {
		return fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrFrame, size, FrameSizeMax)
	}
	b := binary.LittleEndian.AppendUint32(w.buffer[:0], uint32(size))
	b = append(b, byte(t))
	for _, part := range parts {
		b = append(b, part...)
	}
	w.buffer = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	_, err := w.out.Write(w.buffer)
	return err
}
