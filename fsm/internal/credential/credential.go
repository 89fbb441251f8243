// Package credential stores the proofs with which clients act for a grant or a run, in a form that
// a backup can keep without revealing them.
package credential

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Credential is a proof, or its salted hash.
type Credential struct {
	Value uint64
	Salt  uint64 // 0 if Value is the proof itself
}

// Of returns the credential that accepts a proof.
func Of(proof uint64) Credential { return Credential{Value: proof} }

// Unprovable returns a credential that no client has a proof for.
func Unprovable() Credential { return Credential{Salt: 1} }

// Accepts reports whether proof is the one that c was made from.
func (c Credential) Accepts(proof uint64) bool {
	if c.Salt == 0 {
		return proof == c.Value
	}
	return Of(proof).Hashed(c.Salt) == c
}

// Hashed returns c as a salted hash. It changes neither a hash nor the absence of a proof.
func (c Credential) Hashed(salt uint64) Credential {
	if c.Salt != 0 || c.Value == 0 {
		return c
	}
	salt = max(salt, 1)
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, salt), c.Value))
	return Credential{Value: binary.LittleEndian.Uint64(sum[:]), Salt: salt}
}

// Code codes a credential.
func Code[T string | []byte](x *codec.Coder[T], c *Credential) {
	codec.Fixed(x, &c.Value)
	codec.Number(x, &c.Salt)
}
