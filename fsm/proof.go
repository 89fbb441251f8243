package fsm

import "github.com/lockd-io/lockd/fsm/api"

// proves reports whether a reference to a session's grant has a valid proof.
func (s *State) proves(ref api.GrantRef) bool {
	ss := s.session(ref.Session)
	if ss == nil || ss.id == api.ReservedSession {
		return false
	}
	own := api.GrantRef{Session: ref.Session, Grant: ref.Grant, Proof: ss.secret.Proof()}
	return ref == own || ref == own.Narrow()
}

// proven returns the references whose proofs are valid, with the proofs removed.
func (s *State) proven(refs []api.GrantRef) (all []api.GrantRef) {
	for _, ref := range refs {
		if s.proves(ref) {
			all = append(all, api.GrantRef{Session: ref.Session, Grant: ref.Grant})
		}
	}
	return all
}
