package fsm

// A machine can run beside another service that decides who holds what, as in lockapi/etcd. Then users see the numbers
// of that service, which are unique in all processes. The methods here are for such a machine alone, between entries: its
// state is in no log, and no other must be equal to it.

// A numbering has the tokens that another service has given for the next holds.
type numbering struct {
	others SessionID // the session that stands for other processes; its holds get no tokens
	next   []Token
	last   Token // the greatest so far
}

// UseTokens gives the next new holds these tokens, in order. If they are too few, further holds get greater ones than all
// before. The session `others` stands for other processes: its holds get none.
func (s *State) UseTokens(next []Token, others SessionID) {
	if s.numbering == nil {
		s.numbering = &numbering{}
	}
	s.numbering.next, s.numbering.others = next, others
}

// NextSession makes id the number of the next session that an OpOpen opens.
func (s *State) NextSession(id SessionID) { s.lastSession = id - 1 }

// newToken returns the token of a new hold of a session.
func (s *State) newToken(of SessionID) Token {
	n := s.numbering
	switch {
	case n == nil:
		//fault:repeated-token skip
		s.lastToken++ // I3: tokens never repeat and always increase
		return makeToken(s.epoch, s.lastToken)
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

// Lose has the next entry end a grant, as if its MaxHold had passed.
func (s *State) Lose(id SessionID, grant GrantID) {
	if g := s.grant(id, grant); g != nil {
		s.moveEnd(g, max(s.now, 1), nil)
	}
}

// Admits tells whether an acquire would be granted at once if its session sent it now, unless a limit is exceeded.
func (s *State) Admits(c *Command) bool {
	r := request{holder: holder{session: c.Session, owner: c.Owner}, turn: turnLast}
	for i := range c.Specs {
		if admitted, refusal := s.checkWant(&r, &c.Specs[i]); !admitted || refusal.Status != 0 {
			return false
		}
	}
	return true
}
