package remote

import "github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"

// A rank says how good a link is. Higher is better.
type rank int

const (
	rankNone       rank = iota // no link
	rankOverdue                // see overdueReason
	rankStopping               // both draining and leaderless
	rankLeaderless             // it might be partitioned
	rankDraining               // it still serves, but is shutting down or its disk has stalled
	rankSuspect                // a deposed leader can still call itself the leader
	rankFollower
	rankLeader // or a standalone server
)

func (r rank) canServe() bool { return r >= rankSuspect }

// rankOf ranks a link that is not overdue. l can be nil.
func (c *connector) rankOf(l *link) rank {
	if l == nil {
		return rankNone
	}
	switch h := l.hello.Load(); {
	case h.GetDraining() && isLeaderless(h):
		return rankStopping
	case isLeaderless(h):
		return rankLeaderless
	case h.GetDraining():
		return rankDraining
	case l.atSuspect && !l.responded.Load():
		return rankSuspect
	case h.GetLeader() != h.GetNode() && !c.b.options.Spread:
		return rankFollower
	}
	return rankLeader
}

// isLeaderless reports whether a hello comes from a cluster's node that knows no leader.
func isLeaderless(h *lockdv1.Hello) bool { return h.GetNode() != "" && h.GetLeader() == "" }
