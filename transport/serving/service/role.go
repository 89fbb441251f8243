package service

import "github.com/lockd-io/lockd/lockapi/admin"

// A Role tells a client with a session how good a choice its node is.
type Role string

const (
	// RoleLeader saves a round trip per request. A backend that is no cluster has this role too.
	RoleLeader Role = "leader"
	// RoleFollower forwards requests to the leader.
	RoleFollower Role = "follower"
	// RoleDraining still serves, but its clients should move: it is stopping, its disk has stalled,
	// or it has no log.
	RoleDraining Role = "draining"
	// RoleLeaderless cannot serve now.
	RoleLeaderless Role = "leaderless"
)

// RoleOf returns the role of a running node that reports this status.
func RoleOf(now admin.Status) Role {
	switch {
	case now.Condition.Stalled, now.Fleet != nil && now.Fleet.Spare:
		return RoleDraining
	case now.Leader == "", MightBeCopy(now):
		return RoleLeaderless
	case now.Leader == now.Node:
		return RoleLeader
	default:
		return RoleFollower
	}
}

// MightBeCopy reports whether the node's data directory might be a copy. It must then not name its
// cluster: a client keeps to the first cluster that it learns of, and no successor lists a copy's.
func MightBeCopy(now admin.Status) bool {
	//fault:copy-names-its-cluster false
	return now.Fleet != nil && now.Fleet.Unconfirmed
}
