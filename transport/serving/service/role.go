package service

import (
	"strings"

	"github.com/lockd-io/lockd/lockapi/admin"
)

// A Role tells a client with a session how good a choice its node is.
type Role string

const (
	// RoleLeader saves a round trip per request. A backend that is no cluster has this role too.
	RoleLeader Role = "leader"
	// RoleFollower forwards requests to the leader.
	RoleFollower Role = "follower"
	// RoleDraining still serves, but its clients should move: it is stopping, or its disk or
	// its stream to the leader has stalled.
	RoleDraining Role = "draining"
	// RoleLeaderless cannot serve now.
	RoleLeaderless Role = "leaderless"
	// RoleSpare has no log, so it opens no sessions. It only names the members.
	RoleSpare Role = "spare"
)

// RoleOf returns the role of a running node that reports this status.
func RoleOf(now admin.Status) Role {
	switch {
	case IsSpare(now) && len(MembersOf(now)) > 0:
		return RoleSpare
	case IsSpare(now): // it might be about to form the cluster
		return RoleLeaderless
	case now.Condition.Stalled:
		return RoleDraining
	case now.Leader == "", MightBeCopy(now):
		return RoleLeaderless
	case now.Leader == now.Node:
		return RoleLeader
	default:
		return RoleFollower
	}
}

// obstacleSizeMax keeps an obstacle and the members within the 4 KiB that proxies allow for the
// headers of a response.
const obstacleSizeMax = 1 << 10

// ObstacleOf returns why nothing is granted through the node, or "". The sentence can quote other
// nodes and the system's errors, so it is reduced to what an HTTP header, a protobuf string and a
// terminal all accept: a bounded line of printable ASCII.
func ObstacleOf(now admin.Status) string {
	text := strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, strings.Join(strings.Fields(now.Obstacle), " "))
	if len(text) > obstacleSizeMax {
		return text[:obstacleSizeMax-len("...")] + "..."
	}
	return text
}

// IsSpare reports whether the node is a fleet's replica without a log.
func IsSpare(now admin.Status) bool { return now.Fleet != nil && now.Fleet.Spare }

// MembersOf returns the members' addresses, with the voters first. It returns none unless a client
// can rely on the node's cluster.
func MembersOf(now admin.Status) []string {
	if now.ClusterID == "" || now.AwaitsBackup || MightBeCopy(now) {
		return nil
	}
	var voters, others []string
	for _, n := range now.Nodes {
		switch {
		case n.Address == "":
		case n.Voter:
			voters = append(voters, n.Address)
		default:
			others = append(others, n.Address)
		}
	}
	return append(voters, others...)
}

// MightBeCopy reports whether the node's data directory might be a copy. It must then not name its
// cluster: a client keeps to the first cluster that it learns of, and no successor lists a copy's.
func MightBeCopy(now admin.Status) bool {
	//fault:copy-names-its-cluster false
	return now.Fleet != nil && now.Fleet.Unconfirmed
}
