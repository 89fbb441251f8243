package frame

import (
	"encoding/binary"
	"math"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// depthMax limits the nesting of a reply. Scripts have a lower limit.
const depthMax = 32

// listMax limits the length of any list other than a reply. A command has at most 1,024 arguments
// and keys.
const listMax = 1 << 11

// A coder encodes a message's fields, or decodes them in the same order.
type coder struct {
	out     []byte
	begin   int // the message's offset in out
	in      string
	decodes bool
	invalid bool // the input is malformed, and the fields are meaningless
	owed    int  // list elements still to be decoded
}

func (c *coder) number(n *uint64) {
	if !c.decodes {
		c.out = binary.AppendUvarint(c.out, *n)
		return
	}
	*n = 0
	for shift := 0; ; shift += 7 {
		if c.in == "" || shift > 63 {
			c.in, c.invalid = "", true
			return
		}
		b := c.in[0]
		c.in = c.in[1:]
		*n |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return
		}
	}
}

func (c *coder) bool(b *bool) {
	if !c.decodes {
		if *b {
			c.out = append(c.out, 1)
		} else {
			c.out = append(c.out, 0)
		}
		return
	}
	if c.in == "" {
		c.invalid = true
		return
	}
	*b, c.in = c.in[0] != 0, c.in[1:]
}

func (c *coder) string(s *string) {
	n := uint64(len(*s))
	c.number(&n)
	if !c.decodes {
		c.out = append(c.out, *s...)
		return
	}
	if n > uint64(len(c.in)) {
		c.in, c.invalid = "", true
		return
	}
	*s, c.in = c.in[:n], c.in[n:]
}

func (c *coder) strings(all *[]string) {
	each(c, all, listMax, func(s *string, c *coder) { c.string(s) })
}

// each encodes or decodes a list of at most limit elements. Every element takes at least one byte,
// so a short message cannot claim long lists, even nested ones.
func each[T any](c *coder, all *[]T, limit uint64, code func(*T, *coder)) {
	n := uint64(len(*all))
	c.number(&n)
	if c.decodes {
		if n > limit || n > uint64(max(0, len(c.in)-c.owed)) {
			c.in, c.invalid = "", true
			return
		}
		if n > 0 {
			*all = make([]T, n)
		}
		c.owed += int(n)
	}
	for i := range *all {
		c.owed--
		code(&(*all)[i], c)
	}
}

// Reply kinds. A script cannot return data.Pairs or data.NullArray.
const (
	isNil = iota
	isInteger
	isString
	isStatus
	isError
	isList
	isMap
	isSet
	isDouble
)

func (c *coder) reply(v *any, depth int) {
	if c.decodes {
		c.readReply(v, depth)
		return
	}
	if len(c.out)-c.begin > SizeMax+sizeBytes { // already too large
		return
	}
	write := func(kind byte, s string) {
		c.out = append(c.out, kind)
		c.string(&s)
	}
	switch v := (*v).(type) {
	case int64:
		c.out = binary.AppendVarint(append(c.out, isInteger), v)
	case string:
		write(isString, v)
	case data.Status:
		write(isStatus, string(v))
	case data.Error:
		write(isError, string(v))
	case data.Double:
		c.out = binary.AppendUvarint(append(c.out, isDouble), math.Float64bits(float64(v)))
	case []any:
		c.out = append(c.out, isList)
		c.replies(v, depth)
	case data.Map:
		c.out = append(c.out, isMap)
		c.replies(v, depth)
	case data.Set:
		c.out = append(c.out, isSet)
		c.replies(v, depth)
	default:
		c.out = append(c.out, isNil)
	}
}

// replies encodes all, or returns the elements that it decodes.
func (c *coder) replies(all []any, depth int) []any {
	each(c, &all, SizeMax, func(v *any, c *coder) { c.reply(v, depth+1) })
	return all
}

func (c *coder) readReply(v *any, depth int) {
	if c.in == "" || depth > depthMax {
		c.in, c.invalid = "", true
		return
	}
	kind := c.in[0]
	c.in = c.in[1:]
	switch kind {
	case isNil:
	case isInteger:
		var n uint64
		c.number(&n)
		*v = int64(n>>1) ^ -int64(n&1)
	case isString, isStatus, isError:
		var s string
		c.string(&s)
		switch kind {
		case isString:
			*v = s
		case isStatus:
			*v = data.Status(s)
		default:
			*v = data.Error(s)
		}
	case isDouble:
		var bits uint64
		c.number(&bits)
		*v = data.Double(math.Float64frombits(bits))
	case isList:
		*v = c.replies([]any{}, depth)
	case isSet:
		*v = data.Set(c.replies([]any{}, depth))
	case isMap:
		all := c.replies([]any{}, depth)
		c.invalid = c.invalid || len(all)%2 != 0 // the client would lose track of its replies
		*v = data.Map(all)
	default:
		c.invalid = true
	}
}
