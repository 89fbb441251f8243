package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lockd-io/lockd/fsm"
)

// Commands are encoded and decoded by hand, directly from and to fsm.Command. The generated code
// would need an additional struct, additional strings and a copy for each command, on both sides.
// The bytes are those of message Command in lockd.proto; a test compares both.

const tagCommands = 1<<3 | byte(protowire.BytesType) // ClientFrame.commands

// AppendCommand appends c to dst as one element of ClientFrame.commands.
func AppendCommand(dst []byte, c *fsm.Command) []byte {
	dst, start := beginField(dst, tagCommands)
	dst = appendNumber(dst, 1, uint64(c.Op))
	dst = appendNumber(dst, 2, uint64(c.Session))
	dst = appendNumber(dst, 3, uint64(c.Incarnation))
	dst = appendNumber(dst, 4, uint64(c.Seq))
	dst = appendNumber(dst, 5, uint64(c.Mark))
	dst = appendNumber(dst, 6, uint64(c.Seen))
	switch c.Op {
	case fsm.OpOpen, fsm.OpAttach, fsm.OpResume:
		dst = appendNonce(dst, 7, c.Nonce)
		dst = append(dst, 8<<3|byte(protowire.BytesType), byte(len(c.Secret)))
		dst = append(dst, c.Secret[:]...)
		dst = appendNumber(dst, 9, uint64(c.TTL))
		dst = appendText(dst, 10, c.Label)
	case fsm.OpAcquire, fsm.OpStore:
		for i := range c.Specs {
			dst = appendWant(dst, &c.Specs[i])
		}
		dst = appendText(dst, 12, c.Owner)
		dst = appendNumber(dst, 13, uint64(c.Wait))
		dst = appendNesting(dst, c)
		dst = appendText(dst, 24, c.Body)
	}
	dst = appendNumber(dst, 14, uint64(c.MaxHold))
	dst = appendNumber(dst, 15, uint64(c.Grant))
	dst = appendNumber(dst, 16, uint64(c.Target))
	dst = appendNumber(dst, 17, uint64(c.MinHold))
	if c.Void {
		dst = appendNumber(dst, 18, 1)
	}
	return endField(dst, start)
}

// appendNesting appends the fields of few acquires, and within which grant a command is.
func appendNesting(dst []byte, c *fsm.Command) []byte {
	if c.Detect {
		dst = appendNumber(dst, 19, 1)
	}
	dst = appendNumber(dst, 21, uint64(c.MaxWaiters))
	dst = appendNumber(dst, 22, uint64(c.Need))
	dst = appendNumber(dst, 23, uint64(c.Converts))
	for _, ref := range c.Within {
		body := appendNumber(appendNumber(nil, 1, uint64(ref.Session)), 2, uint64(ref.Grant))
		body = protowire.AppendFixed64(protowire.AppendTag(body, 3, protowire.Fixed64Type), ref.Proof)
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 20, protowire.BytesType), body)
	}
	return dst
}

func appendWant(dst []byte, w *fsm.LockSpec) []byte {
	dst, start := beginField(dst, 11<<3|byte(protowire.BytesType))
	dst = appendText(dst, 1, w.Name)
	dst = appendNumber(dst, 2, uint64(w.Kind))
	dst = appendNumber(dst, 3, uint64(w.Mode))
	dst = appendNumber(dst, 4, uint64(w.Permits))
	dst = appendNumber(dst, 5, uint64(w.Limit))
	return endField(dst, start)
}

// CommandFrame is a received ClientFrame. It is valid until the next one is received into it. The
// names, texts and wants of its commands may be kept longer.
type CommandFrame struct {
	Commands []fsm.Command

	wants int // number of wants in the last frame
}

// decode decodes data into f. The strings of all commands share one copy of data.
func (f *CommandFrame) decode(data []byte) error {
	f.Commands = f.Commands[:0]
	// The wants of all commands share an allocation. It is as large as the last one, but not much
	// larger than the frame, so that small frames cannot use up memory.
	wants := make([]fsm.LockSpec, 0, min(f.wants, len(data)/8))
	r := reader[string]{b: string(data)}
	for {
		num, kind, ok := r.next()
		if !ok {
			break
		}
		if num != 1 || kind != protowire.BytesType {
			r.skip(kind)
			continue
		}
		body := r.bytes()
		switch {
		case len(body) > CommandSizeMax:
			return fmt.Errorf("a command of %d bytes, at most %d", len(body), CommandSizeMax)
		case len(f.Commands) == FrameCommandsMax:
			return fmt.Errorf("more than %d commands in a frame", FrameCommandsMax)
		}
		f.Commands = append(f.Commands, fsm.Command{})
		in := reader[string]{b: body}
		wants = decodeCommand(&in, &f.Commands[len(f.Commands)-1], wants)
		if in.failed {
			return fmt.Errorf("command %d of a frame is malformed", len(f.Commands))
		}
	}
	if r.failed {
		return errMalformed
	}
	f.wants = len(wants)
	return nil
}

// decodeCommand decodes a command into c. It appends the command's wants to wants, and returns
// that.
func decodeCommand(r *reader[string], c *fsm.Command, wants []fsm.LockSpec) []fsm.LockSpec {
	first := len(wants)
	for {
		num, kind, ok := r.next()
		switch {
		case !ok:
			c.Specs = wants[first:len(wants):len(wants)]
			return wants
		case kind == protowire.VarintType:
			decodeCommandNumber(r, c, num)
		case kind != protowire.BytesType:
			r.skip(kind)
		case num == 7:
			c.Nonce = decodeNonce(r)
		case num == 8:
			secret := r.bytes()
			if len(secret) != len(c.Secret) {
				r.fail()
			}
			copy(c.Secret[:], secret)
		case num == 10:
			c.Label = r.bytes()
		case num == 11:
			// Keep at most one more than SpecsMax, which is enough for the machine to refuse the
			// command. Otherwise a frame of empty wants would need a hundred times its size in
			// memory.
			if w := decodeWant(r); len(wants)-first <= fsm.SpecsMax {
				wants = append(wants, w)
			}
		case num == 12:
			c.Owner = r.bytes()
		case num == 20:
			if ref := decodeGrantRef(r); len(c.Within) <= fsm.WithinMax { // one more is enough to be refused
				c.Within = append(c.Within, ref)
			}
		case num == 24:
			c.Body = r.bytes()
		default:
			r.skip(kind)
		}
	}
}

func decodeCommandNumber(r *reader[string], c *fsm.Command, num protowire.Number) {
	switch num {
	case 1:
		c.Op = fsm.Op(r.enum())
	case 2:
		c.Session = fsm.SessionID(r.uvarint())
	case 3:
		c.Incarnation = fsm.Incarnation(r.uint32())
	case 4:
		c.Seq = fsm.Seq(r.uvarint())
	case 5:
		c.Mark = fsm.Seq(r.uvarint())
	case 6:
		c.Seen = fsm.EventID(r.uvarint())
	case 9:
		c.TTL = fsm.Duration(r.uvarint())
	case 13:
		c.Wait = fsm.Duration(r.uvarint())
	case 14:
		c.MaxHold = fsm.Duration(r.uvarint())
	case 15:
		c.Grant = fsm.GrantID(r.uvarint())
	case 16:
		c.Target = fsm.Seq(r.uvarint())
	case 17:
		c.MinHold = fsm.Duration(r.uvarint())
	case 18:
		c.Void = r.uvarint() != 0
	case 19:
		c.Detect = r.uvarint() != 0
	case 21:
		c.MaxWaiters = r.uint32()
	case 22:
		c.Need = r.uint32()
	case 23:
		c.Converts = fsm.GrantID(r.uvarint())
	default:
		r.uvarint()
	}
}

func decodeGrantRef(from *reader[string]) (ref fsm.GrantRef) {
	r := reader[string]{b: from.bytes()}
	for {
		num, kind, ok := r.next()
		switch {
		case !ok:
			if r.failed {
				from.fail()
			}
			return ref
		case num == 1 && kind == protowire.VarintType:
			ref.Session = fsm.SessionID(r.uvarint())
		case num == 2 && kind == protowire.VarintType:
			ref.Grant = fsm.GrantID(r.uvarint())
		case num == 3 && kind == protowire.Fixed64Type:
			ref.Proof = r.fixed64()
		default:
			r.skip(kind)
		}
	}
}

func decodeWant(from *reader[string]) (w fsm.LockSpec) {
	r := reader[string]{b: from.bytes()}
	for {
		num, kind, ok := r.next()
		if !ok {
			break
		}
		switch {
		case num == 1 && kind == protowire.BytesType:
			w.Name = r.bytes()
		case num == 2 && kind == protowire.VarintType:
			w.Kind = fsm.Kind(r.enum())
		case num == 3 && kind == protowire.VarintType:
			w.Mode = fsm.Mode(r.enum())
		case num == 4 && kind == protowire.VarintType:
			w.Permits = fsm.Permits(r.uint32())
		case num == 5 && kind == protowire.VarintType:
			w.Limit = fsm.Permits(r.uint32())
		default:
			r.skip(kind)
		}
	}
	if r.failed {
		from.fail()
	}
	return w
}
