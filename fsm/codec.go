package fsm

import (
	"encoding/binary"
	"hash/crc32"
)

// An Encoded is a validated, encoded command, with the fields that a forwarding node needs.
type Encoded struct {
	Raw     []byte
	Op      Op
	Session SessionID // the sender; 0 if none
	Sum     uint32    // of Raw, see Sum
}

// AppendCommand appends c's encoding to dst and returns the extended slice. It only encodes
// the fields that c.Op uses. c must pass Validate.
func AppendCommand(dst []byte, c *Command) []byte {
	x := coder[string]{out: dst}
	c.code(&x)
	return x.out
}

// DecodeCommands decodes all commands in src. It appends them to dst, reusing spare capacity, and
// appends each one's end offset to ends. Their strings share one copy of src. The error is
// ErrCorrupt, or ErrLevel if the commands require a newer build.
func DecodeCommands(src []byte, dst []Command, ends []int) ([]Command, []int, error) {
	x := coder[string]{in: string(src), reads: true}
	for len(x.in) > 0 {
		if len(dst) >= CommandsMax {
			return dst, ends, ErrCorrupt
		}
		if len(dst) < cap(dst) {
			dst = dst[:len(dst)+1]
		} else {
			dst = append(dst, Command{})
		}
		c := &dst[len(dst)-1]
		*c = Command{Specs: c.Specs[:0], Writes: c.Writes[:0]}
		c.code(&x)
		switch {
		case x.bad:
			return dst, ends, ErrCorrupt
		case c.Op == OpLevel && c.Level > LevelLatest:
			return dst, ends, errLevel(c.Level)
		}
		ends = append(ends, len(src)-len(x.in))
	}
	return dst, ends, nil
}

// DecodeClientCommand decodes src, which is one command from an untrusted client, into c. It reuses
// the capacity of c.Specs, and c's strings are substrings of src. The error is ErrCorrupt, or
// ErrLevel if clients of this build cannot send the command; c.Key() is still valid in that case.
func DecodeClientCommand(src string, c *Command) error {
	*c = Command{Specs: c.Specs[:0]}
	x := coder[string]{in: src, reads: true}
	c.codeOp(&x)
	if c.Op.ClientMaySend() {
		x.in = src
		c.code(&x)
	} else if c.codeSender(&x); !x.bad {
		return ErrLevel
	}
	switch {
	case x.bad:
		return ErrCorrupt
	case x.in != "":
		return ErrLevel // fields that a later build has added
	}
	return nil
}

// codeSender codes the fields that follow the op in every command, which include its key.
func (c *Command) codeSender(x *coder[string]) {
	x.text(&c.Identity, IdentitySizeMax)
	if c.Op.is(bySession) {
		number(x, &c.Session)
		number(x, &c.Incarnation)
		number(x, &c.Seq)
		number(x, &c.Mark)
		number(x, &c.Seen)
	} else {
		x.nonce(&c.Nonce)
	}
}

func (c *Command) code(x *coder[string]) {
	extended := c.codeOp(x)
	x.check(c.Op > 0 && c.Op < opEnd)
	c.codeSender(x)
	c.codeOperands(x)
	if extended {
		c.codeExtension(x)
	}
}

func (c *Command) codeOperands(x *coder[string]) {
	switch c.Op {
	case OpOpen:
		x.secret(&c.Secret)
		number(x, &c.TTL)
		x.text(&c.Label, LabelSizeMax)
	case OpResume:
		number(x, &c.Session)
		x.secret(&c.Secret)
	case OpAttach:
		x.secret(&c.Secret)
		x.nonce(&c.Nonce)
	case OpAcquire:
		c.codeAcquire(x)
	case OpRelease:
		number(x, &c.Grant)
		x.flag(&c.Void)
		x.flag(&c.Own)
		c.codeBehalf(x)
	case OpExtend:
		number(x, &c.Grant)
		number(x, &c.MaxHold)
		c.codeBehalf(x)
	case OpAbandon:
		number(x, &c.Target)
	case OpGuard, OpRecall:
		c.codeNames(x)
	case OpKeep:
		number(x, &c.Grant)
		number(x, &c.Token)
	case OpConfirm:
		c.codeNames(x)
		number(x, &c.Turn)
		number(x, &c.Since)
		number(x, &c.MaxHold)
	case OpKeyspace:
		x.text(&c.Body, KeyspaceSizeMax)
		number(x, &c.Expires)
	case OpForce:
		c.codeNames(x)
		number(x, &c.For)
		number(x, &c.Target)
		number(x, &c.Token)
		number(x, &c.LastToken)
		number(x, &c.Expires)
	case OpRecover:
		c.codePast(x)
		signed(x, &c.MaxHold)
		x.text(&c.Body, KeyspaceSizeMax)
	case OpDisconnect:
		number(x, &c.For)
		fixed(x, &c.Proof)
	case OpLevel:
		number(x, &c.Level)
	case OpWrite:
		c.codeWrites(x)
	case OpStore:
		c.codeStore(x)
	case OpJob:
		number(x, &c.MinHold)
	}
}

func (c *Command) codeAcquire(x *coder[string]) {
	for i := range length(x, &c.Specs, SpecsMax) {
		codeSpec(x, &c.Specs[i])
	}
	x.text(&c.Owner, OwnerSizeMax)
	signed(x, &c.Wait)
	number(x, &c.MaxHold)
	number(x, &c.MinHold)
	c.codeBehalf(x)
	number(x, &c.MaxWaiters)
	number(x, &c.Need)
	number(x, &c.Converts)
	x.flag(&c.Detect)
	c.codeWithin(x)
}

func (c *Command) codeWithin(x *coder[string]) {
	codeRefs(x, &c.Within)
	for i := range c.Within {
		fixed(x, &c.Within[i].Proof)
	}
}

func codeRefs[T string | []byte](x *coder[T], refs *[]GrantRef) {
	for i := range length(x, refs, WithinMax) {
		number(x, &(*refs)[i].Session)
		number(x, &(*refs)[i].Grant)
	}
}

// codeBehalf codes Behalf and the fields that only commands on behalf of another have.
func (c *Command) codeBehalf(x *coder[string]) {
	number(x, &c.Behalf)
	x.check(c.Behalf < behalfEnd)
	switch c.Behalf {
	case BehalfSelf:
		return
	case BehalfNobody:
		fixed(x, &c.Proof)
	case BehalfAnother:
		number(x, &c.For)
		x.secret(&c.Secret)
	}
	if c.Op == OpAcquire {
		x.nonce(&c.Nonce)
		number(x, &c.Expires)
	} else {
		c.codeNames(x)
	}
}

// codeNames codes only the names of c.Specs.
func (c *Command) codeNames(x *coder[string]) {
	for i := range length(x, &c.Specs, SpecsMax) {
		x.text(&c.Specs[i].Name, NameSizeMax)
	}
}

func codeSpec[T string | []byte](x *coder[T], w *LockSpec) {
	number(x, &w.Kind)
	number(x, &w.Mode)
	number(x, &w.Permits)
	number(x, &w.Limit)
	x.text(&w.Name, NameSizeMax)
}

// Sum returns the checksum of an encoded command, for detecting a sender that reuses a seq for a
// different command. It excludes Mark, Seen, Identity and Clock, which can change between retries.
func Sum(raw []byte) uint32 {
	if len(raw) == 0 {
		return 0
	}
	sum := crc32.Checksum(raw[:1], castagnoli)
	size, n := binary.Uvarint(raw[1:])
	if n <= 0 || size > uint64(len(raw)-1-n) {
		return sum // it cannot be decoded either
	}
	rest := raw[1+n+int(size):]
	if Op(raw[0])&opExtended != 0 {
		rest = rest[:max(len(rest)-clockSize, 0)]
	}
	if !(Op(raw[0]) &^ opExtended).is(bySession) {
		return crc32.Update(sum, castagnoli, rest)
	}
	at := 0
	for range 3 { // session, incarnation, seq
		at = afterUvarint(rest, at)
	}
	sum = crc32.Update(sum, castagnoli, rest[:at])
	for range 2 { // mark, seen
		at = afterUvarint(rest, at)
	}
	return crc32.Update(sum, castagnoli, rest[at:])
}

// afterUvarint returns the end offset of the uvarint at b[at:].
func afterUvarint(b []byte, at int) int {
	for at < len(b) && b[at] >= 0x80 {
		at++
	}
	return min(at+1, len(b))
}
