package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// namesOf returns the rows of a grant. The slice is valid until the next call.
func (s *State) namesOf(id api.SessionID, g api.GrantID) []*grant {
	if row := s.recentRow(id, g); row != nil {
		s.rows = append(s.rows[:0], row)
		s.steps++
		return s.rows
	}
	p := &s.probe.grant
	p.session = id
	p.id = g
	p.name = ""
	s.rows = s.rows[:0]
	ordered.AscendFrom(s.grants, p, func(row *grant) bool {
		if row.session != id || row.id != g {
			return false
		}
		s.rows = append(s.rows, row)
		return true
	})
	s.steps += len(s.rows)
	return s.rows
}

// grant returns the first row of a grant, or nil.
func (s *State) grant(id api.SessionID, g api.GrantID) *grant {
	if rows := s.namesOf(id, g); len(rows) > 0 {
		return rows[0]
	}
	return nil
}

// grantsOf returns the first row of each of a session's grants.
func (s *State) grantsOf(id api.SessionID) []*grant {
	var all []*grant
	for g := range from(s.grants, &grant{session: id}) {
		if g.session != id {
			break
		}
		if n := len(all); n == 0 || all[n-1].id != g.id {
			all = append(all, g)
		}
	}
	return all
}

// Most grants end soon after they begin. addHold therefore remembers the locks of the latest
// grants, so that a release finds its grant and its lock without searching the trees.

// recentGrants is how many of the latest grants remember their lock.
const recentGrants = 1024

// recentLock returns the held lock that is remembered for a grant, or nil. It might be another
// grant's. A held lock from the current era is always the one in the tree: only idle locks are
// deleted, and only those from earlier eras are replaced.
func (s *State) recentLock(id api.GrantID) *lock {
	if l := s.granted[id%recentGrants]; l != nil && l.era == s.era && l.holds > 0 {
		return l
	}
	return nil
}

// recentRow returns the row of a recent single-name grant that is its lock's only grant. If it
// returns nil, the grant might still exist.
func (s *State) recentRow(session api.SessionID, id api.GrantID) *grant {
	if l := s.recentLock(id); l != nil {
		if g := l.holders.one; g != nil && g.alone && g.id == id && g.session == session {
			return g
		}
	}
	return nil
}

// lockOf returns the lock that g holds.
func (s *State) lockOf(g *grant) *lock {
	if l := s.recentLock(g.id); l != nil && l.name == g.name {
		s.found = found{l.name, l}
	}
	return s.lock(g.name)
}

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
