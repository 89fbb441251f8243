package api

import (
	"encoding/binary"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Tokens lists all but the first token of an acquire or an OpWrite, in the order of its specs or
// writes. It is encoded as a string, so that a Result is immutable and comparable, and the common
// single-name grant allocates nothing.
type Tokens string

// AppendTo adds a token to the encoding of a list.
func (t Token) AppendTo(list []byte) []byte { return binary.AppendUvarint(list, uint64(t)) }

// All decodes the tokens.
func (t Tokens) All() []Token {
	var all []Token
	for x := (codec.Coder[string]{In: string(t), Reads: true}); len(x.In) > 0; {
		all = append(all, Token(x.Uvarint()))
	}
	return all
}

// valid reports whether the list is in canonical form.
func (t Tokens) valid() bool {
	x, n := codec.Coder[string]{In: string(t), Reads: true}, 0
	for ; len(x.In) > 0; n++ {
		x.Uvarint()
	}
	return !x.Bad && n < WritesMax
}
