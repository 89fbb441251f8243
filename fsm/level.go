package fsm

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// Feature levels let two builds share a state during an upgrade: a cluster's log, or a local://
// directory.
//
// # Safety
//
// Invariant: all builds that apply a state's log derive the same outcomes and snapshots from it.
// The level belongs to the state: it never falls, and only finalization raises it.
//
// Assumptions:
//
//   - At a released level, a later build does what that release did. Enforced by
//     TestPreviousRelease, for the entries of all tests in this package, and by the golden files.
//   - The version of Go does not matter. Enforced by TestMachineIgnoresTheToolchain.
//   - A command above the state's level stays out of the log. Enforced by [api.Command.Validate]
//     before each append, if [api.Command.Needs] knows of it; otherwise TestPreviousRelease fails.
//   - Every member supports a level before it is raised. Enforced by cluster/upgrade.go, and for
//     a directory by lockapi/local/level.go.
//   - A build that is too old for a state refuses it, and keeps its log and snapshots. Enforced by
//     [DecodeEntry] and [Restore], whose callers never take [api.ErrLevel] for damage, and for
//     peers by cluster/internal/links/peers/check.go.
//   - A new state begins at a level that all its users support. Enforced by
//     cluster/internal/disk/datadir/identity.go, and by lockapi/local/open.go.
//   - A recovery inherits the level. Enforced by cluster/internal/membership/autopilot/level.go,
//     and for a cluster that awaits a backup by cluster/upgrade.go.

func errLevel(l api.Level) error {
	return fmt.Errorf("written at feature level %d, this build supports %d: "+
		"install the version of lockd that the other nodes run: %w", l, api.LevelLatest, api.ErrLevel)
}

// raise executes OpLevel. It never lowers the level, so a delayed duplicate is harmless.
func (s *State) raise(c *api.Command) api.Result {
	s.level = max(s.level, c.Level)
	return api.Raised(s.level)
}
