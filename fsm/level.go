package fsm

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

func errLevel(l api.Level) error {
	return fmt.Errorf("written at feature level %d, this build supports %d: "+
		"install the version of lockd that the other nodes run: %w", l, api.LevelLatest, api.ErrLevel)
}

// raise executes OpLevel. It never lowers the level, so a delayed duplicate is harmless.
func (s *State) raise(c *api.Command) api.Result {
	s.level = max(s.level, c.Level)
	return api.Result{Status: api.StatusOK, Value: uint64(s.level)}
}
