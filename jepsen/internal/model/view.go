package model

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
)

// allowsView reports whether an inspection could have seen these holders. An owner's reentrant
// grants appear as one hold.
func (s State) allowsView(o *history.Op) bool {
	if slices.ContainsFunc(o.Holders, func(h history.Holder) bool { return s.showsOldToken(o.Name, h) }) {
		return false
	}
	seen := slices.Clone(o.Holders)
	held := s.holders(o.Name)
	// An unknown token matches any other, so it must not take the match of a known one.
	knownFirst := func(a, b history.Holder) int { return cmp.Compare(b.Token, a.Token) }
	slices.SortFunc(seen, knownFirst)
	slices.SortFunc(held, knownFirst)
	for _, have := range held {
		at := slices.IndexFunc(seen, func(h history.Holder) bool {
			return h.Session == have.Session && h.Owner == have.Owner && h.Mode == have.Mode && h.Permits == have.Permits &&
				(h.Token == have.Token || h.Token == 0 || have.Token == 0) && (h.Stage == have.Stage || h.Stage == 0)
		})
		if at < 0 {
			return false
		}
		seen = slices.Delete(seen, at, at+1)
	}
	return len(seen) == 0
}

func (s State) holders(name string) (all []history.Holder) {
	if d, found := s.detachedOn(name); found {
		all = append(all, history.Holder{Mode: history.Exclusive, Token: d.token})
	}
	for i := range s.grants {
		g := &s.grants[i]
		for _, h := range g.holds {
			if h.want.Name != name {
				continue
			}
			holder := history.Holder{
				Session: g.session, Owner: g.owner, Mode: h.want.Mode, Permits: h.want.Permits, Token: h.token,
			}
			if g.custody.parked {
				holder.Stage = g.custody.oldest.Key
			}
			again := h.want.Mode != history.Permits && slices.ContainsFunc(all, func(other history.Holder) bool {
				return other.Session == holder.Session && other.Owner == holder.Owner && other.Stage == holder.Stage
			})
			if !again {
				all = append(all, holder)
			}
		}
	}
	return all
}

// Equal reports whether two states are equal, ignoring the order of grants.
func (s State) Equal(t State) bool {
	return slices.Equal(s.highest, t.highest) && slices.Equal(s.ended, t.ended) && slices.Equal(s.detached, t.detached) &&
		len(s.grants) == len(t.grants) && s.key() == t.key()
}

var seed = maphash.MakeSeed()

// Hash returns a hash that is consistent with Equal.
func (s State) Hash() uint64 {
	return maphash.String(seed, s.key())
}

func (s State) key() string {
	lines := make([]string, len(s.grants))
	for i := range s.grants {
		lines[i] = s.grants[i].String()
	}
	slices.Sort(lines)
	return fmt.Sprint(s.highest, s.ended, s.abandoned, s.detached, lines)
}

func (g *grant) String() string {
	holds := slices.Clone(g.holds)
	slices.SortFunc(holds, func(a, b hold) int { return cmp.Compare(a.want.Name, b.want.Name) })
	if g.custody != (custody{}) {
		return fmt.Sprintf("%d/%s #%d %v %v", g.session, g.owner, g.id, holds, g.custody)
	}
	return fmt.Sprintf("%d/%s #%d %v", g.session, g.owner, g.id, holds)
}

// Holders returns the sessions that hold a name. That of a detached hold is 0.
func (s State) Holders(name string) (sessions []uint64) {
	for _, h := range s.holders(name) {
		sessions = append(sessions, h.Session)
	}
	return sessions
}

// ChangesLocks reports whether a step from s to next has granted, freed, parked or finished
// anything.
func (s State) ChangesLocks(next State) bool {
	return !slices.Equal(s.detached, next.detached) ||
		!slices.EqualFunc(s.grants, next.grants, func(a, b grant) bool { return a.custody == b.custody })
}

// Holds reports whether the session holds the grant.
func (s State) Holds(session, id uint64) bool { return s.find(session, id) >= 0 }

// Tokens returns the tokens of a held grant.
func (s State) Tokens(session, id uint64) (tokens []uint64) {
	if at := s.find(session, id); at >= 0 {
		for _, h := range s.grants[at].holds {
			tokens = append(tokens, h.token)
		}
	}
	return tokens
}

// Describe returns a human-readable list of the holders of the named locks.
func (s State) Describe(names ...string) string {
	var lines []string
	for _, name := range names {
		for _, h := range s.holders(name) {
			lines = append(lines, fmt.Sprintf("%s is held by %d/%s (%s, token %d)", name, h.Session, h.Owner, h.Mode, h.Token))
		}
	}
	if len(lines) == 0 {
		return "none of its locks is held"
	}
	return strings.Join(lines, ", ")
}
