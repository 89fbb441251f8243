package fsm

import "encoding/binary"

// Tokens lists all but the first token of an acquire or an OpWrite, in the order of its specs or
// writes. It is encoded as a string, so that a Result is immutable and comparable, and the common
// single-name grant allocates nothing.
type Tokens string

// append adds a token to the encoding of a list.
func (t Token) append(list []byte) []byte { return binary.AppendUvarint(list, uint64(t)) }

// All decodes the tokens.
func (t Tokens) All() []Token {
	var all []Token
	for x := (coder[string]{in: string(t), reads: true}); len(x.in) > 0; {
		all = append(all, Token(x.uvarint()))
	}
	return all
}

// valid reports whether the list is in canonical form.
func (t Tokens) valid() bool {
	x, n := coder[string]{in: string(t), reads: true}, 0
	for ; len(x.in) > 0; n++ {
		x.uvarint()
	}
	return !x.bad && n < WritesMax
}
