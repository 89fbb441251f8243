package fsm

import (
	"cmp"
)

// A keyOf is the idempotency key of an acquire on behalf of another.
type keyOf struct {
	session SessionID
	key     Nonce
}

func (g *grant) keyOf() keyOf { return keyOf{g.session, g.key} }

// holderOf is the session that a command's grant belongs to. A command for another
// session must have that session's secret; for ReservedSession, see entitled.
func (s *State) holderOf(ss *session, c *Command) (*session, Result) {
	switch c.Behalf {
	case BehalfNobody:
		return s.session(ReservedSession), Result{}
	case BehalfAnother:
		if to := s.session(c.For); to != nil && to.secret == c.Secret {
			return to, Result{}
		}
		return nil, Result{Status: StatusNobody}
	default:
		return ss, Result{}
	}
}

// entitled lists the names of a grant, for a command that changes it: none if the sender has no right to it. Events and lists show the
// numbers of all grants, so a number is no credential. For the grants of a session, the sender has shown its secret (see holderOf).
// ReservedSession has those of all clients without a session: each has a proof of its own.
func (s *State) entitled(of SessionID, g GrantID, proof uint64) []*grant {
	rows := s.namesOf(of, g)
	if of == ReservedSession && len(rows) > 0 && rows[0].proof != proof {
		return nil
	}
	return rows
}

// grantedBefore finds the grant of an earlier acquire with this key. An HTTP client that gets
// no answer repeats its request, perhaps through another node, whose session does not know
// the first one.
func (s *State) grantedBefore(to *session, key Nonce, proof uint64, wants []LockSpec, need uint32) (Result, bool) {
	id, found := s.keys[keyOf{to.id, key}]
	if !found {
		return Result{}, false
	}
	rows := s.namesOf(to.id, id)
	result := Result{Status: StatusOK, Grant: id, Until: rows[0].until, Count: 1}
	if to.id != ReservedSession {
		result.Session = to.id
	}
	var rest []byte
	names, which := 0, uint64(0)
	for i := range wants {
		row := rowNamed(rows, &wants[i])
		if row == nil {
			continue
		}
		if names, which = names+1, which|1<<i; names == 1 {
			result.Token = row.token
		} else {
			rest = row.token.append(rest)
		}
	}
	if asked := (&request{need: need}).needed(len(wants)); names != asked || len(rows) != asked || rows[0].proof != proof {
		return Result{Status: StatusInvalid}, true // the key of another request
	}
	if result.Rest = Tokens(rest); need > 0 {
		result.Value = which
	}
	return result, true
}

// answerCopies ends the waits that have the same key as a new grant: they are copies of its
// acquire that came through other nodes. Otherwise the key would get a second grant.
func (s *State) answerCopies(to *session, key Nonce) {
	if key == (Nonce{}) {
		return
	}
	for _, w := range s.copiesOf(keyOf{to.id, key}) {
		s.withdraw(w, StatusOK)
		s.wakeQueues(w)
		r, _ := s.grantedBefore(to, w.key, w.proof, w.wants, w.need)
		s.endWait(w, r)
	}
}

// endKey ends the idempotency key of a grant that is over.
func (s *State) endKey(g *grant) {
	if g.key != (Nonce{}) {
		delete(s.keys, g.keyOf())
		if g.key.isKept() && s.session(g.session) != nil {
			s.remember(g.keyOf())
		}
	}
}

func rowNamed(rows []*grant, w *LockSpec) *grant {
	for _, row := range rows {
		if row.name == w.Name && row.mode == w.Mode && row.permits == w.Permits {
			return row
		}
	}
	return nil
}

// copiesOf lists the waits with a key, in the order of arrival.
func (s *State) copiesOf(k keyOf) []*waiter {
	p := &s.probe.waiter
	p.session, p.key, p.turn = k.session, k.key, 0
	return while(s.onBehalf, p, func(w *waiter) bool { return w.session == k.session && w.key == k.key })
}

// isCopy tells whether a request with this key waits already: what that gets, its copies get.
func (s *State) isCopy(k keyOf) bool {
	if k.key == (Nonce{}) {
		return false
	}
	p := &s.probe.waiter
	p.session, p.key, p.turn = k.session, k.key, 0
	for w := range from(s.onBehalf, p) {
		return w.session == k.session && w.key == k.key
	}
	return false
}

func onBehalfLess(a, b *waiter) bool {
	return cmp.Or(cmp.Compare(a.session, b.session), a.key.compare(b.key), cmp.Compare(a.turn, b.turn)) < 0
}
