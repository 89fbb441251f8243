package transport

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// Each handshake message is a little-endian u16 length followed by that many bytes;
// docs/internals/formats.md gives their order. Every message except the proof starts with
// api.FormatVersion, which is checked first, so that nodes with different formats never exchange
// anything else.

const (
	// versionTLS is the whole message in the response to a dialer that does not use TLS.
	versionTLS = 0
	randomSize = 32
	proofSize  = sha256.Size
)

type random [randomSize]byte

// hello is the dialer's first message.
type hello struct {
	identity Identity
	random   random
}

// challenge is the acceptor's response. It omits the acceptor's identity, because the dialer is not
// authenticated yet.
type challenge struct{ random random }

// admission is the acceptor's decision. With admissionWrongKey the other fields are omitted,
// because they cannot be authenticated without a shared key.
type admission struct {
	code     admissionCode
	identity Identity
	reason   string // why the stream is refused; empty if it is admitted
	proof    [proofSize]byte
}

type admissionCode uint8

const (
	_ admissionCode = iota
	admissionGranted
	admissionRefused
	admissionWrongKey
	admissionEnd
)

func appendIdentity(b []byte, id Identity) []byte {
	b = append(b, id.Cluster[:]...)
	b = binary.LittleEndian.AppendUint64(b, id.Instance.Hi)
	b = binary.LittleEndian.AppendUint64(b, id.Instance.Lo)
	b = append(b, byte(len(id.ID)))
	return append(b, id.ID...)
}

func appendHello(b []byte, h *hello) []byte {
	b = api.AppendFormat(b)
	b = append(b, h.random[:]...)
	return appendIdentity(b, h.identity)
}

func appendChallenge(b []byte, c *challenge) []byte {
	b = api.AppendFormat(b)
	return append(b, c.random[:]...)
}

// appendAdmission encodes v without the proof, which is computed from the encoded bytes.
func appendAdmission(b []byte, v *admission) []byte {
	b = append(api.AppendFormat(b), byte(v.code))
	if v.code == admissionWrongKey {
		return b
	}
	b = appendIdentity(b, v.identity)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(v.reason)))
	return append(b, v.reason...)
}

func decodeHello(b []byte) (h hello, err error) {
	d := decoder{rest: b}
	d.version()
	d.copy(h.random[:])
	h.identity = d.identity()
	return h, d.end("hello")
}

func decodeChallenge(b []byte) (c challenge, err error) {
	d := decoder{rest: b}
	d.version()
	d.copy(c.random[:])
	return c, d.end("challenge")
}

// decodeAdmission also returns the part of b that the proof covers.
func decodeAdmission(b []byte) (v admission, covered []byte, err error) {
	d := decoder{rest: b}
	d.version()
	v.code = admissionCode(d.byte())
	if v.code == admissionWrongKey {
		return v, nil, d.end("admission")
	}
	if v.code == 0 || v.code >= admissionEnd {
		d.fail("unknown code")
	}
	v.identity = d.identity()
	v.reason = d.text(int(binary.LittleEndian.Uint16(d.take(2))), ReasonSizeMax)
	covered = b[:len(b)-len(d.rest)]
	d.copy(v.proof[:])
	return v, covered, d.end("admission")
}

// decoder reads a message. Its first error is sticky, and all later values are zero.
type decoder struct {
	rest    []byte
	problem error
}

func (d *decoder) fail(why string) { d.failWith(errors.New(why)) }

func (d *decoder) failWith(why error) {
	if d.problem == nil {
		d.problem = why
	}
	d.rest = nil
}

// take returns the next n bytes, or n zero bytes if fewer remain. n is at most HandshakeSizeMax.
func (d *decoder) take(n int) []byte {
	if len(d.rest) < n {
		d.fail("too short")
		return make([]byte, n)
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) byte() byte    { return d.take(1)[0] }
func (d *decoder) copy(b []byte) { copy(b, d.take(len(b))) }

func (d *decoder) version() {
	if len(d.rest) == 1 && d.rest[0] == versionTLS {
		d.fail("the peer requires TLS: give this node a certificate")
	}
	if err := api.CheckEncodedFormat(d.take(api.FormatSize)); err != nil {
		d.failWith(fmt.Errorf("%w: run the same build on all nodes", err))
	}
}

func (d *decoder) identity() (id Identity) {
	d.copy(id.Cluster[:])
	id.Instance.Hi = binary.LittleEndian.Uint64(d.take(8))
	id.Instance.Lo = binary.LittleEndian.Uint64(d.take(8))
	id.ID = d.text(int(d.byte()), MemberSizeMax)
	if d.problem == nil && id.ID == "" {
		d.fail("no node id")
	}
	return id
}

func (d *decoder) text(size, limit int) string {
	if size > limit {
		d.fail("text too long")
		return ""
	}
	text := string(d.take(size))
	if d.problem == nil && !api.ValidText(text, limit) {
		d.fail("text is not UTF-8")
	}
	return text
}

func (d *decoder) end(message string) error {
	if d.problem == nil && len(d.rest) > 0 {
		d.fail("too long")
	}
	if d.problem != nil {
		return fmt.Errorf("%w: %s: %w", ErrHandshake, message, d.problem)
	}
	return nil
}

// validReason truncates s and replaces invalid characters, so that it can be sent in an admission.
func validReason(s string) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "\x00", "?")
	if len(s) > ReasonSizeMax {
		s = strings.ToValidUTF8(s[:ReasonSizeMax], "")
	}
	return s
}

// writeMessage sends prefix and then one message, in one write.
func writeMessage(w io.Writer, prefix string, body []byte) error {
	b := make([]byte, 0, len(prefix)+2+len(body))
	b = append(b, prefix...)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(body)))
	_, err := w.Write(append(b, body...))
	return err
}

// readMessage reads one message and nothing after it, because the stream's user reads what follows
// the handshake.
func readMessage(r io.Reader) ([]byte, error) {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint16(size[:])
	if n > HandshakeSizeMax {
		return nil, fmt.Errorf("%w: a message of %d bytes, at most %d are allowed", ErrHandshake, n, HandshakeSizeMax)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	return body, nil
}
