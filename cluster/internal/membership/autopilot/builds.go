package autopilot

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// A deployment can start replicas whose build cannot apply the cluster's log. They still exchange
// reports, so that they form no second cluster (A1), and learn of the first one's end (A4). But
// they must not become ready: the deployment would go on to stop every replica that can vote.
//
// A replica with another format version exchanges nothing. F2 keeps it from forming a cluster.

// A Build says which logs a replica can apply.
type Build struct {
	Level api.Level `json:"level"` // the highest feature level that it supports
}

// conflict says why this build cannot join a cluster of that level, or returns "".
func (b Build) conflict(level api.Level) string {
	if b.Level >= level {
		return ""
	}
	return fmt.Sprintf("the replica's build supports feature level %d, and the cluster is at level %d: deploy the "+
		"leader's build of lockd; or stop all of its replicas, which ends the cluster with its stored values and jobs",
		b.Level, level)
}

// canFollow reports whether a replica's build can apply this leader's log.
func (s *State) canFollow(c *contact) bool { return c.conflict(s.facts.Level) == "" }

// isPresent reports whether a replica is running, and not about to exit.
func (s *State) isPresent(c *contact) bool { return c.Leaving == staying && s.within(c.at, freshFor) }

// A refusal names a replica that cannot join because of its build.
type refusal struct{ id, why string }

// refusal returns this replica if it cannot join. On the leader, it returns the first such replica
// by ID. Otherwise it returns zero.
func (s *State) refusal() (first refusal) {
	if s.incompatible != "" {
		return refusal{s.Self.ID, s.incompatible}
	}
	if s.term == nil {
		return refusal{}
	}
	for _, c := range s.contacts {
		if s.isPresent(c) && !s.canFollow(c) && (first.id == "" || c.ID < first.id) {
			first = refusal{c.ID, c.conflict(s.facts.Level)}
		}
	}
	return first
}

// outdatedSpare returns the first spare by ID that could no longer join if the cluster's feature
// level were raised to this leader's, or zero.
func (s *State) outdatedSpare() (first OutdatedSpare) {
	for _, c := range s.contacts {
		outdated := c.Level < s.Level && s.canFollow(c)
		if outdated && s.isPresent(c) && !s.inConfiguration(c.Ref) && (first.ID == "" || c.ID < first.ID) {
			first = OutdatedSpare{c.ID, c.Level}
		}
	}
	return first
}

// An OutdatedSpare is a replica without a log whose build is older than the leader's.
type OutdatedSpare struct {
	ID    string    `json:"id"`
	Level api.Level `json:"level"` // the highest that it supports
}
