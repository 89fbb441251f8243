package fsm

import "github.com/lockd-io/lockd/fsm/api"

// nextToken issues a token.
func (s *State) nextToken() api.Token {
	//fault:repeated-token skip
	s.lastToken++ // I3: tokens never repeat and always increase
	return s.lastToken
}
