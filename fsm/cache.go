package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A client can keep a grant after its application has released the lock, and start further holds on
// it without a command. The state sees one cached grant, which might or might not be in use. It is
// a listener (recall.go) that must respond to its recall:
//
//	cached     a request waits      recalled, with a deadline
//	recalled   OpRelease            ended: it was unused, or its hold has ended
//	either     OpKeep               an ordinary grant: it is in use
//	recalled   the deadline passes  ended with a loss event; the session continues
//
// Cluster file systems cache locks in the same way: see the glocks of GFS2, and the delegations of
// NFSv4 (RFC 8881, section 10.4).
//
// # Safety
//
// Invariant: a cached grant exists for as long as its client uses it.
//
// Assumptions:
//
//   - The client stops using it before the deadline of any recall that it might have missed.
//     Enforced by rules C1 to C4 in docs/internals/leases.md, under that page's assumptions.
//   - Events have no gaps (I9), and keep their time when resent. Enforced by [State.addEvent].
//   - Each local hold's token is below those of all later grants (I3). Enforced by
//     [State.reserveTokens], which reserves a block that begins with the grant's own.

// reserveTokens reserves a block of at most asked tokens for the grant that was just created, and
// returns its size. It returns 0 if the grant is not to be cached.
//
// A lock that others already want would be recalled immediately. And a request that has passed a
// closed gate had a right to, which the client's next hold might lack.
func (s *State) reserveTokens(ref api.GrantRef, asked uint32) uint32 {
	if asked == 0 || s.lastToken > blockTokensMax && s.lastToken <= api.TokenExact {
		return 0
	}
	g := s.grant(ref.Session, ref.Grant)
	l := s.lock(g.name)
	if wanted, _ := s.isWanted(l); wanted || l.shown || s.isWatched(l) || g.depth() > 1 {
		return 0
	}
	//fault:cached-below-held-prefix false
	if s.isGated(l.name) {
		return 0
	}
	if _, ok := s.quotas.Check(g.identity, quota.Cached, 1); !ok {
		return 0
	}
	// A token bucket that holds one second's worth. One block takes at most half of what is left.
	from := max(s.reservedUntil, s.now.Add(-api.Second))
	tokens := uint32(min(api.Duration(asked), max(s.now.Sub(from)/tokenInterval/2, api.BlockMin)))
	s.reservedUntil = min(s.now, from.Add(api.Duration(tokens)*tokenInterval))
	//fault:block-not-reserved skip
	s.lastToken += api.Token(tokens - 1)
	return tokens
}

// isWatched reports whether clients outside the lock's queue might be waiting for it: etcd clients
// that have found its key.
func (s *State) isWatched(l *lock) bool { return l.named }

// uncache makes a cached grant an ordinary one, with the token of its current hold, and returns
// that token. It returns 0, and changes nothing, if the token is not in its block.
func (s *State) uncache(g *grant, old *listener, token api.Token) api.Token {
	if token < g.token || token-g.token >= api.Token(old.tokens) {
		return 0
	}
	s.removeListener([]*grant{g})
	s.addListener(&listener{GrantRef: old.GrantRef, recalled: old.recalled}, []*grant{g})
	s.wakeTries(g.name)
	if g.depth() > 1 { // its owner has re-entered with the first token
		return g.token
	}
	later := *g // g might be in a View
	later.era, later.token = s.era, token
	s.replaceGrant(&later)
	return token
}

// isReturnedOnRecall reports whether a grant ends even while its owner waits for another lock. A
// client returns an unused cached grant in the background.
func (s *State) isReturnedOnRecall(g *grant) bool { return s.listenerOf(g).isCached() }
