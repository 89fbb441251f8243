package feed

import (
	"encoding/binary"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A chunk is a segment of a feed. Neighboring changes are similar, so it stores only how each
// differs from its first. The encoding never leaves the process.
type chunk struct {
	base api.Change // the first change
	data []byte
	size int
	text int // bytes of strings, before encoding

	differs [chunkSize]uint32     // for each change, a bit for each field that differs from base
	offsets [chunkSize + 1]uint32 // where each change starts in data, and the last one ends
}

// add appends a change. The chunk must not be full.
func (c *chunk) add(x *api.Change) {
	if c.size == 0 {
		c.base = *x
	}
	base, e := &c.base, encoder{data: c.data}
	e.number(uint64(x.Index ^ base.Index)) // first, for index
	e.number(uint64(x.At ^ base.At))
	e.number(uint64(x.Kind ^ base.Kind))
	e.number(uint64(x.Reason ^ base.Reason))
	e.number(uint64(x.Session ^ base.Session))
	e.number(uint64(x.Mode ^ base.Mode))
	e.number(uint64(x.Permits ^ base.Permits))
	e.number(uint64(x.Grant ^ base.Grant))
	e.number(uint64(x.Token ^ base.Token))
	e.number(uint64(x.Until ^ base.Until))
	e.number(uint64(x.Turn ^ base.Turn))
	e.flag(x.ByValue != base.ByValue)
	e.flag(x.Unheld != base.Unheld)
	e.flag(x.Rewritten != base.Rewritten)
	e.text(x.Name, base.Name)
	e.text(x.Label, base.Label)
	e.text(x.Owner, base.Owner)
	e.text(x.Identity, base.Identity)
	e.text(x.Alias, base.Alias)
	e.text(x.Message, base.Message)
	c.data, c.differs[c.size] = e.data, e.differs
	c.size++
	c.offsets[c.size] = uint32(len(c.data))
}

// change returns the change at a position. Its strings do not keep the chunk in memory.
func (c *chunk) change(i uint64) api.Change {
	x, d := c.base, c.decoder(i)
	x.Index ^= api.Index(d.number())
	x.At ^= api.Instant(d.number())
	x.Kind ^= api.ChangeKind(d.number())
	x.Reason ^= api.Status(d.number())
	x.Session ^= api.SessionID(d.number())
	x.Mode ^= api.Mode(d.number())
	x.Permits ^= api.Permits(d.number())
	x.Grant ^= api.GrantID(d.number())
	x.Token ^= api.Token(d.number())
	x.Until ^= api.Instant(d.number())
	x.Turn ^= api.WaiterID(d.number())
	x.ByValue = x.ByValue != d.flag()
	x.Unheld = x.Unheld != d.flag()
	x.Rewritten = x.Rewritten != d.flag()
	d.texts(&x.Name, &x.Label, &x.Owner, &x.Identity, &x.Alias, &x.Message)
	return x
}

// index returns the Index of the change at a position.
func (c *chunk) index(i uint64) api.Index {
	d := c.decoder(i)
	return c.base.Index ^ api.Index(d.number())
}

// seal shrinks a full chunk's data to fit, and returns an empty buffer for the next chunk.
func (c *chunk) seal() []byte {
	buffer := c.data
	c.data = slices.Clone(buffer)
	if cap(buffer) > 4*len(buffer) { // left by a burst of long strings
		return nil
	}
	return buffer[:0]
}

// An encoder appends the fields of one change that differ from the base.
type encoder struct {
	data    []byte
	differs uint32
	field   uint8 // the next field's bit in differs
}

func (e *encoder) flag(differs bool) {
	if differs {
		e.differs |= 1 << e.field
	}
	e.field++
}

func (e *encoder) number(difference uint64) {
	if difference != 0 {
		e.differs |= 1 << e.field
		e.data = binary.AppendUvarint(e.data, difference)
	}
	e.field++
}

func (e *encoder) text(s, base string) {
	if s != base {
		e.differs |= 1 << e.field
		e.data = append(binary.AppendUvarint(e.data, uint64(len(s))), s...)
	}
	e.field++
}

// A decoder reads one change's fields, in the order in which they were encoded.
type decoder struct {
	data    []byte
	differs uint32
}

func (c *chunk) decoder(i uint64) decoder {
	return decoder{c.data[c.offsets[i]:c.offsets[i+1]], c.differs[i]}
}

func (d *decoder) flag() (differs bool) {
	differs = d.differs&1 != 0
	d.differs >>= 1
	return differs
}

func (d *decoder) number() uint64 {
	if !d.flag() {
		return 0
	}
	n, size := binary.Uvarint(d.data)
	d.data = d.data[size:]
	return n
}

// texts reads the remaining fields, with one allocation for all of them.
func (d *decoder) texts(fields ...*string) {
	all, at := string(d.data), 0
	for _, field := range fields {
		if d.flag() {
			length, size := binary.Uvarint(d.data[at:])
			at += size + int(length)
			*field = all[at-int(length) : at]
		}
	}
}
