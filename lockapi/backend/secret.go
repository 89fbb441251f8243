package backend

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// A service that knows who its clients are binds the secret of a session to that identity. The client does not know how, and still has to prove its
// grants (fsm.GrantRef) by what it has. So a bound secret carries that proof, and keeps it when it is hashed:
//
//	mark (8 bytes), proof (8 bytes), hash of the identity and the secret (16 bytes)

// boundMark begins all bound secrets. No client chooses it by chance.
const boundMark = "lockd id"

const proofSize = 8

// BindSecret returns the secret of a session that belongs to an identity: for another one it is wrong. Clients that are not known have no identity (""),
// and their secrets stay as they are. But none of them can show what BindSecret returns for somebody else, which is easy to compute from a stolen secret.
func BindSecret(secret fsm.Secret, identity string) fsm.Secret {
	if identity == "" && !isBound(&secret) {
		return secret
	}
	text := binary.AppendUvarint([]byte("lockd session of "), uint64(len(identity)))
	text = append(text, identity...)
	bound, plain := fsm.Secret(sha256.Sum256(append(text, secret[:]...))), sha256.Sum256(secret[:])
	copy(bound[:], boundMark)
	copy(bound[len(boundMark):], plain[:proofSize])
	return bound
}

func isBound(secret *fsm.Secret) bool { return strings.HasPrefix(string(secret[:]), boundMark) }

// HashSecret returns what logs, states and messages between nodes have of a secret: its SHA-256, with the proof of a bound one.
func HashSecret(secret fsm.Secret) fsm.Secret {
	hash := fsm.Secret(sha256.Sum256(secret[:]))
	if isBound(&secret) {
		copy(hash[:proofSize], secret[len(boundMark):])
	}
	return hash
}

// NewNonce returns a unique number for a command.
func NewNonce() fsm.Nonce {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return fsm.Nonce{Hi: binary.LittleEndian.Uint64(b[:8]), Lo: binary.LittleEndian.Uint64(b[8:])}
}
