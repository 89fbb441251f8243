// Package codec encodes and decodes the numbers, strings and lists of which commands, outcomes and
// snapshots are made. It also defines the constants of those formats that packages api and fsm
// share.
package codec

import (
	"encoding/binary"
	"slices"
)

// A Coder appends values to Out or, if Reads is set, decodes them from the front of In, so that
// each format is written once for both directions. After the first error, Bad is set and all values
// decode as zero. If In is a string, decoded strings alias it.
type Coder[T string | []byte] struct {
	In    T
	Out   []byte
	Reads bool
	Bad   bool
}

func (x *Coder[T]) fail() { x.In, x.Bad = x.In[:0], true }

// Check fails decoding unless valid is true.
func (x *Coder[T]) Check(valid bool) {
	if x.Reads && !valid {
		x.fail()
	}
}

// Number codes a non-negative number as a uvarint, with a fast path for a single byte.
func Number[T string | []byte, N ~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](x *Coder[T], n *N) {
	switch {
	case !x.Reads && uint64(*n) < 0x80:
		x.Out = append(x.Out, byte(*n))
		return
	case !x.Reads:
		x.Out = binary.AppendUvarint(x.Out, uint64(*n))
		return
	case len(x.In) > 0 && x.In[0] < 0x80:
		*n = N(x.In[0])
		x.In = x.In[1:]
		return
	}
	u := x.Uvarint()
	*n = N(u)
	if *n < 0 || uint64(*n) != u {
		*n = 0
		x.fail()
	}
}

// Signed codes a signed number as a varint.
func Signed[T string | []byte, N ~int | ~int64](x *Coder[T], n *N) {
	u := uint64(*n)<<1 ^ uint64(*n>>63)
	Number(x, &u)
	if x.Reads {
		*n = N(u>>1) ^ -N(u&1)
	}
}

// Uvarint decodes a uvarint, which must have its shortest form.
func (x *Coder[T]) Uvarint() uint64 {
	v, shift := uint64(0), 0
	for i := 0; i < len(x.In) && i < binary.MaxVarintLen64; i++ {
		c := x.In[i]
		if i == binary.MaxVarintLen64-1 && c > 1 {
			break // overflows 64 bits
		}
		v |= uint64(c&0x7f) << shift
		if c < 0x80 {
			if c == 0 && i > 0 {
				break // not the shortest form
			}
			x.In = x.In[i+1:]
			return v
		}
		shift += 7
	}
	x.fail()
	return 0
}

// Fixed codes a number as 8 bytes, for values that are usually large.
func Fixed[T string | []byte, N ~int64 | ~uint64](x *Coder[T], n *N) {
	if !x.Reads {
		x.Out = binary.LittleEndian.AppendUint64(x.Out, uint64(*n))
		return
	}
	*n = 0
	if p := x.take(8); len(p) == 8 {
		*n = N(uint64(p[0]) | uint64(p[1])<<8 | uint64(p[2])<<16 | uint64(p[3])<<24 |
			uint64(p[4])<<32 | uint64(p[5])<<40 | uint64(p[6])<<48 | uint64(p[7])<<56)
	}
}

// take reads n bytes, or fails and returns none if fewer remain.
func (x *Coder[T]) take(n int) T {
	if n > len(x.In) {
		x.fail()
		return x.In
	}
	part := x.In[:n]
	x.In = x.In[n:]
	return part
}

// Flag codes a boolean as 0 or 1.
func (x *Coder[T]) Flag(is *bool) {
	n := uint8(0)
	if *is {
		n = 1
	}
	Number(x, &n)
	if x.Reads {
		*is = n == 1
		x.Check(n <= 1)
	}
}

// Text codes a string of at most sizeMax bytes, after its length.
func (x *Coder[T]) Text(s *string, sizeMax int) {
	n := len(*s)
	Number(x, &n)
	if !x.Reads {
		x.Out = append(x.Out, *s...)
		return
	}
	x.Check(n <= sizeMax)
	*s = string(x.take(n))
}

// Bytes codes exactly len(b) bytes.
func (x *Coder[T]) Bytes(b []byte) {
	if x.Reads {
		copy(b, x.take(len(b)))
	} else {
		x.Out = append(x.Out, b...)
	}
}

// Length codes the length of a list. When decoding, it resizes the list and zeroes it. Each element
// must encode to at least one byte.
func Length[T string | []byte, E any](x *Coder[T], list *[]E, most int) int {
	n := len(*list)
	Number(x, &n)
	if x.Reads {
		x.Check(n <= min(most, len(x.In)))
		if x.Bad {
			n = 0
		}
		*list = slices.Grow((*list)[:0], n)[:n]
		clear(*list)
	}
	return n
}

// Texts codes a list of strings.
func Texts[T string | []byte](x *Coder[T], list *[]string, most, sizeMax int) {
	for i := range Length(x, list, most) {
		x.Text(&(*list)[i], sizeMax)
	}
}

// Optional codes whether a value is present. When decoding, it allocates a zero value.
func Optional[T string | []byte, E any](x *Coder[T], e **E) bool {
	is := *e != nil
	x.Flag(&is)
	if is && x.Reads {
		*e = new(E)
	}
	return is
}
