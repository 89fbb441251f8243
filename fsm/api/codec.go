package api

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// ErrCorrupt means that the bytes are not a valid encoding. If they come from a peer, close the
// connection. If they come from a log or a disk, stop the node.
var ErrCorrupt = errors.New("fsm: corrupt bytes")

// AppendCommand appends c's encoding to dst and returns the extended slice. It only encodes
// the fields that c.Op uses. c must pass Validate.
func AppendCommand(dst []byte, c *Command) []byte {
	x := codec.Coder[string]{Out: dst}
	CodeCommand(&x, c)
	return x.Out
}

// CopyIfPlain sets dst to what decoding c's encoding would yield, but much faster, if c is
// a plain acquire or release. Otherwise it returns false. It reuses the array of dst.Specs. c must
// pass Validate.
//
// An assignment would not do: a field that is not encoded can still change the command's Hash.
func (c *Command) CopyIfPlain(dst *Command) bool {
	const plain = withSalt | withDetect | withVoid | withOwn
	if c.Op != OpAcquire && c.Op != OpRelease || c.Behalf != BehalfSelf || c.optional()&^plain != 0 {
		return false
	}
	specs := dst.Specs[:0]
	*dst = Command{}
	dst.Op, dst.Identity = c.Op, c.Identity
	dst.Session, dst.Seq = c.Session, c.Seq
	dst.Mark, dst.Seen = c.Mark, c.Seen
	dst.Specs = specs
	if c.Op == OpRelease {
		dst.Grant = c.Grant
		dst.Void, dst.Own = c.Void, c.Own
		return true
	}
	dst.Specs = append(dst.Specs, c.Specs...)
	dst.Owner = c.Owner
	dst.Wait, dst.MaxHold = c.Wait, c.MaxHold
	dst.Salt, dst.Detect = c.Salt, c.Detect
	return true
}

// DecodeClientCommand decodes src, which is one command from an untrusted client, into c. It reuses
// the capacity of c.Specs, and c's strings are substrings of src.
//
// The error is ErrCorrupt only if src has no key. Otherwise it is ErrLevel, and only c.Key() is
// valid: a later build can add ops, fields and values, and raise limits, and this one cannot tell
// those from damage. An unknown op has the key of a session's numbered command.
func DecodeClientCommand(src string, c *Command) error {
	*c = Command{Specs: c.Specs[:0]}
	x := codec.Coder[string]{In: src, Reads: true}
	codec.Number(&x, &c.Op)
	c.codeSender(&x)
	if x.Bad {
		return ErrCorrupt
	}
	if !c.Op.ClientMaySend() {
		return ErrLevel
	}
	has := c.codeFields(&x)
	c.codeOperands(&x)
	if x.Bad && c.Op == OpAttach { // its key is an operand
		return ErrCorrupt
	}
	c.codeOptional(&x, has)
	if x.Bad || x.In != "" {
		return ErrLevel
	}
	return nil
}

// codeSender codes the fields that follow the op in every command, which include its key.
func (c *Command) codeSender(x *codec.Coder[string]) {
	x.Text(&c.Identity, IdentitySizeMax)
	if c.Op.BySession() {
		codec.Number(x, &c.Session)
		codec.Number(x, &c.Seq)
		codec.Number(x, &c.Mark)
		codec.Number(x, &c.Seen)
	} else {
		CodeNonce(x, &c.Nonce)
	}
}

func (c *Command) codeOperands(x *codec.Coder[string]) {
	switch c.Op {
	case OpOpen:
		x.Bytes(c.Secret[:])
		codec.Number(x, &c.TTL)
		x.Text(&c.Label, LabelSizeMax)
	case OpAttach:
		x.Bytes(c.Secret[:])
		CodeNonce(x, &c.Nonce)
	case OpAcquire:
		c.codeAcquire(x)
	case OpRelease:
		codec.Number(x, &c.Grant)
		c.codeBehalf(x)
	case OpExtend:
		codec.Number(x, &c.Grant)
		codec.Number(x, &c.MaxHold)
		c.codeBehalf(x)
	case OpDetach:
		codec.Number(x, &c.Grant)
		codec.Number(x, &c.MaxHold)
		c.codeNames(x)
	case OpAbandon:
		codec.Number(x, &c.Target)
	case OpRecall, OpFinish:
		c.codeNames(x)
	case OpKeep:
		codec.Number(x, &c.Grant)
	case OpKeyspace:
		x.Text(&c.Body, KeyspaceSizeMax)
		codec.Number(x, &c.Expires)
	case OpForce:
		c.codeNames(x)
		codec.Number(x, &c.For)
		codec.Number(x, &c.Target)
		codec.Number(x, &c.Token)
		codec.Number(x, &c.LastToken)
		codec.Number(x, &c.Expires)
	case OpRecover:
		c.codePast(x)
		codec.Signed(x, &c.MaxHold)
		x.Text(&c.Body, KeyspaceSizeMax)
	case OpSupersede:
		c.codePast(x)
	case OpDisconnect:
		codec.Number(x, &c.For)
		codec.Fixed(x, &c.Proof)
	case OpReclaim:
		codec.Number(x, &c.For)
		codec.Number(x, &c.Target)
	case OpLevel:
		codec.Number(x, &c.Level)
	case OpWrite:
		c.codeWrites(x)
	case OpStore:
		c.codeStore(x)
	default: // no operands
	}
}

func (c *Command) codeAcquire(x *codec.Coder[string]) {
	for i := range codec.Length(x, &c.Specs, SpecsMax) {
		CodeSpec(x, &c.Specs[i])
	}
	x.Text(&c.Owner, OwnerSizeMax)
	codec.Signed(x, &c.Wait)
	codec.Number(x, &c.MaxHold)
	c.codeBehalf(x)
}

func (c *Command) codeWithin(x *codec.Coder[string]) {
	CodeRefs(x, &c.Within)
	for i := range c.Within {
		codec.Fixed(x, &c.Within[i].Proof)
	}
}

// codeBehalf codes Behalf and the fields that only commands on behalf of another have.
func (c *Command) codeBehalf(x *codec.Coder[string]) {
	c.codeBeneficiary(x)
	switch {
	case c.Behalf == BehalfSelf:
	case c.Op == OpAcquire:
		CodeNonce(x, &c.Nonce)
		codec.Number(x, &c.Expires)
	default:
		c.codeNames(x)
	}
}

// codeBeneficiary codes Behalf, and the credential of the party that it names.
func (c *Command) codeBeneficiary(x *codec.Coder[string]) {
	codec.Number(x, &c.Behalf)
	x.Check(c.Behalf < behalfEnd)
	switch c.Behalf {
	case BehalfSelf:
	case BehalfNobody:
		codec.Fixed(x, &c.Proof)
	case BehalfAnother:
		codec.Number(x, &c.For)
		x.Bytes(c.Secret[:])
	}
}

// codeNames codes only the names of c.Specs.
func (c *Command) codeNames(x *codec.Coder[string]) {
	for i := range codec.Length(x, &c.Specs, SpecsMax) {
		x.Text(&c.Specs[i].Name, NameSizeMax)
	}
}

// Sum returns the checksum of an encoded command, for detecting a sender that reuses a seq for a
// different command. It excludes Mark, Seen, Identity and Clock, which can change between retries.
func Sum(raw []byte) uint32 {
	if len(raw) == 0 {
		return 0
	}
	sum := crc32.Checksum(raw[:1], codec.Castagnoli)
	size, n := binary.Uvarint(raw[1:])
	if n <= 0 || size > uint64(len(raw)-1-n) {
		return sum // it cannot be decoded either
	}
	rest := raw[1+n+int(size):]
	if !Op(raw[0]).BySession() { // such a command has no job
		return crc32.Update(sum, codec.Castagnoli, rest)
	}
	at := 0
	for range 2 { // session, seq
		at = afterUvarint(rest, at)
	}
	sum = crc32.Update(sum, codec.Castagnoli, rest[:at])
	for range 2 { // mark, seen
		at = afterUvarint(rest, at)
	}
	rest = rest[at:]
	if has, _ := binary.Uvarint(rest); fields(has)&withJob != 0 {
		rest = rest[:max(len(rest)-clockSize, 0)]
	}
	return crc32.Update(sum, codec.Castagnoli, rest)
}

// afterUvarint returns the end offset of the uvarint at b[at:].
func afterUvarint(b []byte, at int) int {
	for at < len(b) && b[at] >= 0x80 {
		at++
	}
	return min(at+1, len(b))
}
