package earlier

import (
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A record is the unread part of a record's body. After an error, Bad is set and all fields are
// zero.
type record struct{ codec.Coder[[]byte] }

func number[N ~int | ~int64 | ~uint8 | ~uint32 | ~uint64](r *record) (n N) {
	codec.Number(&r.Coder, &n)
	return n
}

func signed[N ~int64](r *record) (n N) {
	codec.Signed(&r.Coder, &n)
	return n
}

func fixed[N ~int64 | ~uint64](r *record) (n N) {
	codec.Fixed(&r.Coder, &n)
	return n
}

func (r *record) text(sizeMax int) (s string) {
	r.Text(&s, sizeMax)
	return s
}

func (r *record) texts(most, sizeMax int) (all []string) {
	codec.Texts(&r.Coder, &all, most, sizeMax)
	return all
}

func (r *record) nonce() (n api.Nonce) {
	api.CodeNonce(&r.Coder, &n)
	return n
}

// length reads the length of a list, whose elements have at least one byte.
func (r *record) length() int { return codec.Length(&r.Coder, new([]struct{}), math.MaxInt32) }

// skip reads past n numbers or flags.
func (r *record) skip(n int) {
	for range n {
		r.Uvarint()
	}
}
