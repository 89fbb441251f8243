package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A state machine can shadow an external service that decides who holds what, as in lockapi/etcd.
// Users then see that service's IDs and tokens, which are unique across processes. The methods in
// this file are only for such a state, between entries. It is not replicated, so it need not equal
// any other.

// A numbering holds the tokens that the external service has issued for the next holds.
type numbering struct {
	others api.SessionID // the session that stands for other processes; its holds get no tokens
	next   []api.Token
	spare  []api.Token // left over from earlier calls of UseTokens; sorted
	floors map[string]api.Token
	last   api.Token // the highest token or floor so far
}

// spareTokensMax bounds numbering.spare. Only the highest are likely to be above a floor.
const spareTokensMax = 64

// UseTokens assigns these tokens to the next new holds, in order. Once they run out, further holds
// get tokens that were left over earlier, and then tokens higher than all earlier ones. The session
// others stands for other processes, and its holds get none.
func (s *State) UseTokens(next []api.Token, others api.SessionID) {
	if s.numbering == nil {
		s.numbering = &numbering{floors: make(map[string]api.Token)}
	}
	n := s.numbering
	n.spare = append(n.spare, n.next...)
	slices.Sort(n.spare)
	n.spare = n.spare[max(0, len(n.spare)-spareTokensMax):]
	n.next, n.others = slices.Clone(next), others
	for _, t := range next {
		n.last = max(n.last, t)
	}
}

// RaiseTokenFloor makes each new hold of a name get a token above floor and above the previous
// hold's, in whatever order the tokens arrive. UseTokens must have been called.
func (s *State) RaiseTokenFloor(name string, floor api.Token) {
	n := s.numbering
	n.floors[name] = max(n.floors[name], floor)
	n.last = max(n.last, floor)
}

// ForgetTokenFloor undoes RaiseTokenFloor for a name that is no longer in use.
func (s *State) ForgetTokenFloor(name string) { delete(s.numbering.floors, name) }

// NextSession makes id the ID of the next session to be opened.
func (s *State) NextSession(id api.SessionID) { s.lastSession = id - 1 }

// newToken returns the token for a session's new hold.
func (s *State) newToken(of api.SessionID, name string) api.Token {
	n := s.numbering
	switch {
	case n == nil:
		//fault:repeated-token skip
		s.lastToken++ // I3: tokens never repeat and always increase
		return s.lastToken
	case of == n.others:
		return 0
	}
	floor, tracked := n.floors[name]
	t := n.takeAbove(floor)
	if tracked {
		n.floors[name] = t
	}
	return t
}

// takeAbove returns an unused token that is higher than floor.
func (n *numbering) takeAbove(floor api.Token) api.Token {
	for _, from := range [...]*[]api.Token{&n.next, &n.spare} {
		if i := slices.IndexFunc(*from, func(t api.Token) bool { return t > floor }); i >= 0 {
			t := (*from)[i]
			*from = slices.Delete(*from, i, i+1)
			return t
		}
	}
	n.last++
	return n.last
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
