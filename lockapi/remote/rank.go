package remote

import "github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"

// A rank says how good a link is. Higher is better.
type rank int

const (
	rankUnusable   rank = iota // missing, unhealthy, or both draining and leaderless
	rankLeaderless             // it might be partitioned
	rankDraining               // it still serves, but is shutting down or has stalled
	rankUnverified             // its address has failed, and a deposed leader still calls itself the leader
	rankFollower
	rankLeader // or a standalone server
)

func (r rank) canServe() bool { return r >= rankUnverified }

// rankOf ranks a link by what its node reports, regardless of its health.
func (c *connector) rankOf(l *link) rank {
	switch h := l.hello.Load(); {
	case h.GetDraining() && isLeaderless(h):
		return rankUnusable
	case isLeaderless(h):
		return rankLeaderless
	case h.GetDraining():
		return rankDraining
	case l.addressFailed && !l.responded.Load():
		return rankUnverified
	case h.GetLeader() != h.GetNode() && !c.b.options.Spread:
		return rankFollower
	}
	return rankLeader
}

// isLeaderless reports whether a hello comes from a cluster's node that knows no leader.
func isLeaderless(h *lockdv1.Hello) bool { return h.GetNode() != "" && h.GetLeader() == "" }
