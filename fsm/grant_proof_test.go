package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

//fault:chain-proves-any-grant
func TestNarrowProofProvesOneGrant(t *testing.T) {
	s := New()
	id := apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour}).Session
	own := api.GrantRef{Session: id, Grant: 1, Proof: api.Secret{1}.Proof()}
	given := own.Narrow()
	edited := api.GrantRef{Session: id, Grant: 2, Proof: given.Proof}
	for ref, want := range map[api.GrantRef]bool{own: true, given: true, edited: false, edited.Narrow(): false} {
		if got := s.proves(ref); got != want {
			t.Errorf("%+v is accepted: %v, want %v", ref, got, want)
		}
	}
}
