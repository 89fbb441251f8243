package web

import (
	"sync/atomic"
	"time"
)

// A session on a follower costs an extra round trip to the leader, and that follower might be a
// distant or lossy node that has just given up leadership. So a follower marks its responses to
// renewals, and the leader its upgrades. Neither names an address, because a client might know the
// nodes only through proxies.

// headerLeader is in the leader's upgrade responses.
const headerLeader = "Lockd-Leader"

// roleInterval limits how often renewals read the node's status, which is costly to compute.
const roleInterval = time.Second

// A role is a recent answer to whether another node leads.
type role struct {
	follows atomic.Bool
	checked atomic.Pointer[time.Time]
}

// refreshRole updates s.role, unless it is recent.
func (s *Server) refreshRole() {
	last := s.role.checked.Load()
	if last != nil && time.Since(*last) < roleInterval {
		return
	}
	if now := time.Now(); s.role.checked.CompareAndSwap(last, &now) {
		status, _ := s.service.Status(s.stopping) // a backend that is no cluster has no leader
		s.role.follows.Store(status.Leader != "" && status.Leader != status.Node)
	}
}

// leads reports whether this node is its cluster's leader.
func (s *Server) leads() bool {
	status, _ := s.service.Status(s.stopping)
	return status.Leader != "" && status.Leader == status.Node
}
