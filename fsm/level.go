package fsm

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Draft numbers the versions of LevelLatest until a release freezes it. Raise it with any change
// to what that level does with the same bytes. Nodes with different drafts refuse each other.
const Draft = 2

func errLevel(l api.Level) error {
	return fmt.Errorf("written at feature level %d, this build supports %d: "+
		"install the version of lockd that the other nodes run: %w", l, api.LevelLatest, api.ErrLevel)
}

// leaseGrace returns how long an etcd lease outlives its TTL, in nanoseconds.
func leaseGrace(l api.Level) int64 {
	//fault:etcd-lease-grace-too-short true
	if l < api.LevelSecond {
		return int64(api.Second / 2)
	}
	return keyspace.LeaseGrace
}

// configureKeyspace applies the state's level to its keyspace.
func (s *State) configureKeyspace() {
	s.space.Grace = leaseGrace(s.level)
	s.space.Cancels = s.level >= api.LevelSecond
}

// raise executes OpLevel. It never lowers the level, so a delayed duplicate is harmless.
func (s *State) raise(c *api.Command) api.Result {
	before := s.level
	s.level = max(before, c.Level)
	if before < api.LevelSecond && s.level >= api.LevelSecond {
		s.startYielding()
	}
	s.configureKeyspace()
	s.raiseCounters(c.Floor)
	return api.Result{Status: api.StatusOK, Value: uint64(s.level)}
}
