package backend_test

import (
	"crypto/sha256"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A bound secret is wrong for any other identity, and a thief cannot present the bound form. Its
// proof remains the one that the client knows.
func TestBoundSecrets(t *testing.T) {
	secret := api.Secret{1, 2, 3}
	plain := backend.HashSecret(secret)
	if plain != sha256.Sum256(secret[:]) || backend.BindSecret(secret, "") != secret {
		t.Error("the secret of a client that is not known is changed")
	}
	anna, ben := backend.BindSecret(secret, "anna"), backend.BindSecret(secret, "ben")
	if anna == ben || backend.HashSecret(anna) == backend.HashSecret(ben) || anna == secret {
		t.Error("the secret does not belong to an identity")
	}
	if proof := backend.HashSecret(anna).Proof(); proof != plain.Proof() {
		t.Errorf("proof %x, and the client has %x", proof, plain.Proof())
	}
	if backend.BindSecret(anna, "") == anna || backend.BindSecret(anna, "anna") == anna {
		t.Error("a bound secret can be shown")
	}
}
