package fsm

import (
	"encoding/binary"
	"errors"
	"slices"
)

// ErrCorrupt means that the bytes are not a valid encoding. If they come from a peer, close the
// connection. If they come from a log or a disk, stop the node.
var ErrCorrupt = errors.New("fsm: corrupt bytes")

// A coder appends values to out or, if reads is set, decodes them from the front of in, so that
// each format is written once for both directions. After the first error, bad is set and all values
// decode as zero. If in is a string, decoded strings alias it.
type coder[T string | []byte] struct {
	in    T
	out   []byte
	reads bool
	bad   bool

	// The identities of a snapshot: see codeIdentity.
	positions  map[*identity]uint64 // for encoding
	identities []*identity          // for decoding
}

func (x *coder[T]) fail() { x.in, x.bad = x.in[:0], true }

// check fails decoding unless valid is true.
func (x *coder[T]) check(valid bool) {
	if x.reads && !valid {
		x.fail()
	}
}

// number codes a non-negative number as a uvarint, with a fast path for a single byte.
func number[T string | []byte, N ~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](x *coder[T], n *N) {
	switch {
	case !x.reads && uint64(*n) < 0x80:
		x.out = append(x.out, byte(*n))
		return
	case !x.reads:
		x.out = binary.AppendUvarint(x.out, uint64(*n))
		return
	case len(x.in) > 0 && x.in[0] < 0x80:
		*n = N(x.in[0])
		x.in = x.in[1:]
		return
	}
	u := x.uvarint()
	*n = N(u)
	if *n < 0 || uint64(*n) != u {
		*n = 0
		x.fail()
	}
}

// signed codes a signed number as a varint.
func signed[T string | []byte, N ~int | ~int64](x *coder[T], n *N) {
	u := uint64(*n)<<1 ^ uint64(*n>>63)
	number(x, &u)
	if x.reads {
		*n = N(u>>1) ^ -N(u&1)
	}
}

func (x *coder[T]) uvarint() uint64 {
	v, shift := uint64(0), 0
	for i := 0; i < len(x.in) && i < binary.MaxVarintLen64; i++ {
		c := x.in[i]
		if i == binary.MaxVarintLen64-1 && c > 1 {
			break // overflows 64 bits
		}
		v |= uint64(c&0x7f) << shift
		if c < 0x80 {
			if c == 0 && i > 0 {
				break // not the shortest form
			}
			x.in = x.in[i+1:]
			return v
		}
		shift += 7
	}
	x.fail()
	return 0
}

// fixed codes a number as 8 bytes, for values that are usually large.
func fixed[T string | []byte, N ~int64 | ~uint64](x *coder[T], n *N) {
	if !x.reads {
		x.out = binary.LittleEndian.AppendUint64(x.out, uint64(*n))
		return
	}
	*n = 0
	if p := x.take(8); len(p) == 8 {
		*n = N(uint64(p[0]) | uint64(p[1])<<8 | uint64(p[2])<<16 | uint64(p[3])<<24 | uint64(p[4])<<32 | uint64(
			p[5])<<40 | uint64(p[6])<<48 | uint64(p[7])<<56)
	}
}

// take reads n bytes, or fails and returns none if fewer remain.
func (x *coder[T]) take(n int) T {
	if n > len(x.in) {
		x.fail()
		return x.in
	}
	part := x.in[:n]
	x.in = x.in[n:]
	return part
}

func (x *coder[T]) flag(is *bool) {
	n := uint8(0)
	if *is {
		n = 1
	}
	number(x, &n)
	if x.reads {
		*is = n == 1
		x.check(n <= 1)
	}
}

func (x *coder[T]) text(s *string, sizeMax int) {
	n := len(*s)
	number(x, &n)
	if !x.reads {
		x.out = append(x.out, *s...)
		return
	}
	x.check(n <= sizeMax)
	*s = string(x.take(n))
}

func (x *coder[T]) secret(s *Secret) {
	if x.reads {
		copy(s[:], x.take(len(s)))
	} else {
		x.out = append(x.out, s[:]...)
	}
}

func (x *coder[T]) nonce(n *Nonce) {
	fixed(x, &n.Hi)
	fixed(x, &n.Lo)
}

// length codes the length of a list. When decoding, it resizes the list and zeroes it. Each element
// must encode to at least one byte.
func length[T string | []byte, E any](x *coder[T], list *[]E, most int) int {
	n := len(*list)
	number(x, &n)
	if x.reads {
		x.check(n <= min(most, len(x.in)))
		if x.bad {
			n = 0
		}
		*list = slices.Grow((*list)[:0], n)[:n]
		clear(*list)
	}
	return n
}

func texts[T string | []byte](x *coder[T], list *[]string, most, sizeMax int) {
	for i := range length(x, list, most) {
		x.text(&(*list)[i], sizeMax)
	}
}

// optional codes whether a value is present. When decoding, it allocates a zero value.
func optional[T string | []byte, E any](x *coder[T], e **E) bool {
	is := *e != nil
	x.flag(&is)
	if is && x.reads {
		*e = new(E)
	}
	return is
}
