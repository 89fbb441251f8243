package fsm

import "testing"

//fault:chain-proves-any-grant
func TestNarrowProofProvesOneGrant(t *testing.T) {
	for _, level := range []Level{LevelFirst, LevelSecond} {
		s := NewAt(level)
		id := apply(s, Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, Secret: Secret{1}, TTL: Hour}).Session
		own := GrantRef{Session: id, Grant: 1, Proof: Secret{1}.Proof()}
		given := own.Narrow()
		edited := GrantRef{Session: id, Grant: 2, Proof: given.Proof}
		for ref, want := range map[GrantRef]bool{
			own: true, given: level == LevelSecond, edited: false, edited.Narrow(): false,
		} {
			if s.proves(ref) != want {
				t.Errorf("level %d: %+v is accepted: %v", level, ref, !want)
			}
		}
	}
}
