package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A state machine can shadow an external service that decides who holds what, as in lockapi/etcd.
// Users then see that service's IDs and tokens, which are unique across processes. The methods in
// this file are only for such a state, between entries. It is not replicated, so it need not equal
// any other.

// A numbering holds the tokens that the external service has issued for the next holds.
type numbering struct {
	others api.SessionID // the session that stands for other processes; its holds get no tokens
	next   []api.Token
	last   api.Token // the highest so far
}

// UseTokens assigns these tokens to the next new holds, in order. Once they run out, further holds
// get tokens higher than all earlier ones. The session others stands for other processes, and its
// holds get none.
func (s *State) UseTokens(next []api.Token, others api.SessionID) {
	if s.numbering == nil {
		s.numbering = &numbering{}
	}
	s.numbering.next, s.numbering.others = next, others
}

// NextSession makes id the ID of the next session to be opened.
func (s *State) NextSession(id api.SessionID) { s.lastSession = id - 1 }

// newToken returns the token for a session's new hold.
func (s *State) newToken(of api.SessionID) api.Token {
	n := s.numbering
	switch {
	case n == nil:
		//fault:repeated-token skip
		s.lastToken++ // I3: tokens never repeat and always increase
		return s.lastToken
	case of == n.others:
		return 0
	case len(n.next) == 0:
		n.last++
		return n.last
	}
	t := n.next[0]
	n.next, n.last = n.next[1:], max(n.last, t)
	return t
}

// Lose makes the next entry end a grant, as if its MaxHold had expired.
func (s *State) Lose(id api.SessionID, grant api.GrantID) {
	if g := s.grant(id, grant); g != nil {
		s.moveEnd(g, max(s.now, 1), nil)
	}
}

// Admits reports whether an acquire sent now would be granted immediately, ignoring quotas.
func (s *State) Admits(c *api.Command) bool {
	r := request{holder: holder{session: c.Session, owner: c.Owner}, turn: turnLast}
	for i := range c.Specs {
		if admitted, refusal := s.checkSpec(&r, &c.Specs[i]); !admitted || refusal.Status != 0 {
			return false
		}
	}
	return true
}
