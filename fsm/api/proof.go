package api

import (
	"crypto/sha256"
	"encoding/binary"
)

// A GrantRef refers to a grant from outside its session. It is ignored without the right proof, so
// only a process that got it from the holder can nest an acquire in the grant, and it matches
// nothing in another cluster that uses the same IDs.
type GrantRef struct {
	Session SessionID
	Grant   GrantID
	// Proof is Secret.Proof, or the result of Narrow. For a sessionless grant, it is its acquire's
	// Command.Proof.
	Proof uint64
}

// Proof returns the part of a session's hashed secret that proves all its grants and runs.
func (s Secret) Proof() uint64 { return binary.LittleEndian.Uint64(s[:8]) }

// Narrow replaces the session's proof with one for this grant only, which can be given to another
// process.
func (r GrantRef) Narrow() GrantRef {
	var text [24]byte
	binary.LittleEndian.PutUint64(text[:], r.Proof)
	binary.LittleEndian.PutUint64(text[8:], uint64(r.Session))
	//fault:chain-proves-any-grant skip
	binary.LittleEndian.PutUint64(text[16:], uint64(r.Grant))
	r.Proof = Secret(sha256.Sum256(text[:])).Proof()
	return r
}
