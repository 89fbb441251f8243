// Package frame defines the messages between a node and a script worker.
//
//	node                 worker
//	          <- Ready   once, at startup
//	Script    ->         with the values of its keys
//	          <- Request for another key or a key listing, if Script.Interactive
//	Response  ->
//	          <- Result  the reply and the changes to the keys
//
// A message consists of its size (4 bytes, little-endian), its kind, the script's ID and its
// fields. A node does not trust its workers: a message is at most SizeMax bytes, a worker refers to
// keys by their index among the keys it was sent, and an invalid message causes an error, never a
// panic.
package frame

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// SizeMax limits the size of a message. The largest are a 64 KiB script with 256 KiB of arguments,
// and a list of 1,000 names.
const SizeMax = 1 << 20

// NameMax exceeds the length of any lock name, including its database prefix. A worker never
// requests a longer name, which might not fit in a message.
const NameMax = 1 << 10

// WorkerName is a worker's argv[0]. It has no other arguments.
const WorkerName = "lockd-script"

// sizeBytes is the length of the size prefix.
const sizeBytes = 4

// A Message is one of the types below.
type Message interface {
	kind() byte
	fields(c *coder)
}

type (
	// Ready announces that the worker has started.
	Ready struct{ Warning string } // describes any missing sandbox protection

	// Script asks the worker to run or only compile a script.
	Script struct {
		Sum         string // SHA-1, in hexadecimal
		Text        string // empty if the worker already has it
		CompileOnly bool
		Prefix      string   // the database's lock name prefix
		Keys        []string // KEYS
		Arguments   []string // ARGV
		Known       []Known  // a prefix of Keys, followed by Others
		Others      []string // names of keys that an earlier run needed
		Interactive bool     // the node serves requests; otherwise the first one aborts the run
	}

	// Known is a key as the node knows it.
	Known struct {
		data.Key
		Refusal string // the error reply for using the key; empty if the client may read it
	}

	// Request asks for a key, or for the names of all keys with a prefix.
	Request struct {
		Name string
		List bool
	}

	// Response is the node's response to a Request.
	Response struct {
		Known
		Names []string
		Abort bool // the script must abort, even if it catches errors
	}

	// Result is a script's final message.
	Result struct {
		Outcome   Outcome
		Text      string // the error message, unless Outcome is Ran
		Reply     any    // as for data.Tx.Run
		DidRead   bool   // see data.Tx
		ReadClock bool   // likewise
		Changes   []Change
		Messages  []data.Message
		Took      time.Duration // CPU time
		Size      int           // set by Read: the message's size, which any of its strings retains
	}

	// Change is the effect on a key.
	Change struct {
		At          int // the key's index in Script.Known followed by the requested keys
		data.Change     // without Name and Was
	}
)

// An Outcome describes how a script ended.
type Outcome byte

const (
	Ran              Outcome = iota // it ran, or compiled
	Failed                          // it must have no effect; the client gets the error
	NotCompiled                     // the text is not valid Lua
	UnknownText                     // the worker needs the text
	NeedsKey                        // Text is the name of a key that was not sent
	NeedsInteractive                // it lists keys
	outcomes
)

// ErrInvalid is returned for a malformed message.
var ErrInvalid = errors.New("invalid message")

// Append appends a message for the script with the given ID. A message longer than SizeMax must not
// be sent, and its reply might be truncated.
func Append(to []byte, id uint64, m Message) []byte {
	begin := len(to)
	c := coder{begin: begin, out: binary.AppendUvarint(append(to, 0, 0, 0, 0, m.kind()), id)}
	m.fields(&c)
	binary.LittleEndian.PutUint32(c.out[begin:], uint32(len(c.out)-begin-sizeBytes))
	return c.out
}

// Read reads a message. Its strings share one allocation.
func Read(from *bufio.Reader) (id uint64, m Message, err error) {
	head, err := from.Peek(sizeBytes)
	if err != nil {
		return 0, nil, err
	}
	size := int(binary.LittleEndian.Uint32(head))
	if size == 0 || size > SizeMax {
		return 0, nil, ErrInvalid
	}
	_, _ = from.Discard(sizeBytes) // cannot fail after Peek
	var text string
	if b, err := from.Peek(size); err == nil {
		text = string(b)
		_, _ = from.Discard(size)
	} else { // larger than the buffer
		b := make([]byte, size)
		if _, err := io.ReadFull(from, b); err != nil {
			return 0, nil, err
		}
		text = string(b)
	}
	return decode(text)
}

func decode(text string) (id uint64, m Message, err error) {
	c := coder{in: text[1:], decodes: true}
	switch text[0] {
	case (*Ready)(nil).kind():
		m = new(Ready)
	case (*Script)(nil).kind():
		m = new(Script)
	case (*Request)(nil).kind():
		m = new(Request)
	case (*Response)(nil).kind():
		m = new(Response)
	case (*Result)(nil).kind():
		m = new(Result)
	default:
		return 0, nil, ErrInvalid
	}
	c.number(&id)
	m.fields(&c)
	if c.invalid || c.in != "" {
		return 0, nil, ErrInvalid
	}
	return id, m, nil
}
