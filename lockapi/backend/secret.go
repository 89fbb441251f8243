package backend

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A service that authenticates its clients binds each session's secret to an identity. The client
// does not know the binding, but must still prove its grants (api.GrantRef) from the plain secret.
// So a bound secret carries that proof, and keeps it when hashed:
//
//	mark (8 bytes), proof (8 bytes), hash of the identity and the secret (16 bytes)

// boundMark starts every bound secret. A random secret will not start with it by chance.
const boundMark = "lockd id"

const proofSize = 8

// BindSecret binds a secret to an identity, so that it is wrong for any other. The secret of an
// anonymous client (empty identity) stays as it is, unless it looks bound: otherwise an attacker
// could compute the bound form of a stolen secret and present that.
func BindSecret(secret api.Secret, identity string) api.Secret {
	if identity == "" && !isBound(&secret) {
		return secret
	}
	text := binary.AppendUvarint([]byte("lockd session of "), uint64(len(identity)))
	text = append(text, identity...)
	bound, plain := api.Secret(sha256.Sum256(append(text, secret[:]...))), sha256.Sum256(secret[:])
	copy(bound[:], boundMark)
	copy(bound[len(boundMark):], plain[:proofSize])
	return bound
}

func isBound(secret *api.Secret) bool { return strings.HasPrefix(string(secret[:]), boundMark) }

// HashSecret returns the form of a secret that logs, states and inter-node messages contain: its
// SHA-256, with the proof of a bound secret preserved.
func HashSecret(secret api.Secret) api.Secret {
	hash := api.Secret(sha256.Sum256(secret[:]))
	if isBound(&secret) {
		copy(hash[:proofSize], secret[len(boundMark):])
	}
	return hash
}

// NewNonce returns a random nonce for a command.
func NewNonce() api.Nonce {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return api.Nonce{Hi: binary.LittleEndian.Uint64(b[:8]), Lo: binary.LittleEndian.Uint64(b[8:])}
}
