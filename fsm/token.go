package fsm

import "github.com/lockd-io/lockd/fsm/api"

// One counter, State.lastToken, issues the tokens of all names, and snapshots include it. Apply
// changes it otherwise only to raise it to a floor: see token_floor.go.

// newToken returns the token for a session's new hold.
func (s *State) newToken(of api.SessionID, name string) api.Token {
	if s.numbering != nil { // not plain
		return s.numbering.take(of, name)
	}
	return s.nextToken()
}

// nextToken issues a token.
func (s *State) nextToken() api.Token {
	//fault:repeated-token skip
	s.lastToken++ // I3: tokens never repeat and always increase
	return s.lastToken
}
