package transport

import (
	"bytes"
	"testing"
)

// A proof covers the role and the boundaries between messages. A node's own proof and a proof of
// the same bytes, divided differently, are therefore not valid.
func TestProofCoversRoleAndPartBoundaries(t *testing.T) {
	key := NewKey([]byte("0123456789abcdef"))
	proof := key.prove(roleDialer, []byte("hello"), []byte("challenge"))
	if !bytes.Equal(proof, key.prove(roleDialer, []byte("hello"), []byte("challenge"))) {
		t.Error("two proofs of the same data differ")
	}
	for what, other := range map[string][]byte{
		"the other side":    key.prove(roleAcceptor, []byte("hello"), []byte("challenge")),
		"another boundary":  key.prove(roleDialer, []byte("helloc"), []byte("hallenge")),
		"no boundary":       key.prove(roleDialer, []byte("hellochallenge")),
		"another key":       NewKey([]byte("fedcba9876543210")).prove(roleDialer, []byte("hello"), []byte("challenge")),
		"one byte of a key": NewKey([]byte("0123456789abcdeg")).prove(roleDialer, []byte("hello"), []byte("challenge")),
	} {
		if bytes.Equal(proof, other) {
			t.Errorf("%s has the same proof", what)
		}
	}
}
