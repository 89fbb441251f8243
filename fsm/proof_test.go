package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

//fault:chain-proves-any-grant
func TestNarrowProofProvesOneGrant(t *testing.T) {
	for _, level := range []api.Level{api.LevelFirst, api.LevelSecond} {
		s := NewAt(level)
		id := apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour}).Session
		own := api.GrantRef{Session: id, Grant: 1, Proof: api.Secret{1}.Proof()}
		given := own.Narrow()
		edited := api.GrantRef{Session: id, Grant: 2, Proof: given.Proof}
		for ref, want := range map[api.GrantRef]bool{
			own: true, given: level == api.LevelSecond, edited: false, edited.Narrow(): false,
		} {
			if s.proves(ref) != want {
				t.Errorf("level %d: %+v is accepted: %v", level, ref, !want)
			}
		}
	}
}
