package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func encodeFrame(t *testing.T, parts ...[]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, NewFrameWriter(&out).Write(7, parts...))
	return out.Bytes()
}

func TestFrames(t *testing.T) {
	sizes := []int{0, 1, 100, frameChunkSize - 1, frameChunkSize, 3*frameChunkSize + 5, FrameSizeMax, 3, 0}
	var wire bytes.Buffer
	w := NewFrameWriter(&wire)
	for i, size := range sizes {
		payload := bytes.Repeat([]byte{byte(i + 1)}, size)
		require.NoError(t, w.Write(FrameType(i), payload[:size/3], payload[size/3:]))
	}
	for name, in := range map[string]io.Reader{
		"whole": bytes.NewReader(wire.Bytes()),
		"drips": iotest.OneByteReader(bytes.NewReader(wire.Bytes())),
	} {
		r := NewFrameReader(in)
		for i, size := range sizes {
			typ, payload, err := r.Read()
			if err != nil || typ != FrameType(i) || !bytes.Equal(payload, bytes.Repeat([]byte{byte(i + 1)}, size)) {
				t.Fatalf("%s: frame %d: type %d, %d bytes, %v", name, i, typ, len(payload), err)
			}
		}
		if _, _, err := r.Read(); err != io.EOF {
			t.Fatalf("%s: at the end: %v", name, err)
		}
	}
}

func TestFrameTooLarge(t *testing.T) {
	var out bytes.Buffer
	err := NewFrameWriter(&out).Write(1, make([]byte, FrameSizeMax), []byte{1})
	if !errors.Is(err, ErrFrame) || out.Len() != 0 {
		t.Errorf("%v, %d bytes sent", err, out.Len())
	}
	header := binary.LittleEndian.AppendUint32(nil, FrameSizeMax+1)
	_, _, err = NewFrameReader(bytes.NewReader(append(header, 1))).Read()
	assert.ErrorIs(t, err, ErrFrame)
}

// A peer that announces a large frame and sends nothing costs little memory.
func TestClaimedFrameSizeIsNotAllocated(t *testing.T) {
	r := NewFrameReader(bytes.NewReader(append(binary.LittleEndian.AppendUint32(nil, FrameSizeMax), 1, 2, 3)))
	if _, _, err := r.Read(); err != io.ErrUnexpectedEOF {
		t.Errorf("got %v; want %v", err, io.ErrUnexpectedEOF)
	}
	if cap(r.buffer) > frameChunkSize {
		t.Errorf("%d bytes allocated for an announced size", cap(r.buffer))
	}
}

// The reader detects every changed byte and every truncation.
func TestFrameDamage(t *testing.T) {
	good := encodeFrame(t, []byte("payload"))
	for i := range good {
		for _, flip := range []byte{1, 0x80, 0xff} {
			bad := bytes.Clone(good)
			bad[i] ^= flip
			if _, _, err := NewFrameReader(bytes.NewReader(bad)).Read(); err == nil {
				t.Errorf("byte %d changed by %#x was not noticed", i, flip)
			}
		}
		want := io.ErrUnexpectedEOF
		if i == 0 {
			want = io.EOF
		}
		if _, _, err := NewFrameReader(bytes.NewReader(good[:i])).Read(); err != want {
			t.Errorf("cut after %d bytes: %v", i, err)
		}
	}
}

// In the steady state, neither side allocates memory.
func TestFrameReuse(t *testing.T) {
	payload := make([]byte, 1000)
	w := NewFrameWriter(io.Discard)
	endless := &repeatReader{text: encodeFrame(t, payload)}
	r := NewFrameReader(endless)
	got := testing.AllocsPerRun(100, func() {
		if w.Write(1, payload, payload) != nil {
			t.Fatal("write")
		}
		if _, _, err := r.Read(); err != nil {
			t.Fatal(err)
		}
	})
	if got != 0 {
		t.Errorf("%v allocations per frame", got)
	}
}

// repeatReader returns the same data repeatedly.
type repeatReader struct {
	text []byte
	at   int
}

func (a *repeatReader) Read(b []byte) (int, error) {
	n := copy(b, a.text[a.at:])
	a.at = (a.at + n) % len(a.text)
	return n, nil
}

// Any bytes are either frames or an error, and a frame that was read is encoded to the same bytes.
func FuzzFrameReader(f *testing.F) {
	var b bytes.Buffer
	w := NewFrameWriter(&b)
	_ = w.Write(1, []byte("one"))
	_ = w.Write(2)
	f.Add(b.Bytes())
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 1})
	f.Add([]byte{0, 0, 16, 0, 1, 2, 3})
	f.Fuzz(func(t *testing.T, wire []byte) {
		r := NewFrameReader(bytes.NewReader(wire))
		var back bytes.Buffer
		w := NewFrameWriter(&back)
		for {
			typ, payload, err := r.Read()
			if err != nil {
				break
			}
			require.NoError(t, w.Write(typ, payload))
		}
		if !bytes.HasPrefix(wire, back.Bytes()) {
			t.Fatalf("%x was read as %x", wire, back.Bytes())
		}
	})
}
