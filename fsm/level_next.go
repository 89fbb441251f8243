//go:build nextlevel

package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// The build tag nextlevel adds a feature level, so that the upgrade tests can run this tree against
// itself. Like a real level, it changes a result and a snapshot field. Never ship such a build.

// nextLevel is the state that the level adds.
type nextLevel struct {
	opens uint64 // OpOpen commands since the level was raised
}

// amendOpen counts an OpOpen, and reports the count in its result.
func (n *nextLevel) amendOpen(level api.Level, r api.Result) api.Result {
	if level >= api.LevelLatest {
		n.opens++
		r.Value = n.opens
	}
	return r
}

func (n *nextLevel) code(x *codec.Coder[[]byte], level api.Level) {
	if level >= api.LevelLatest {
		codec.Number(x, &n.opens)
	}
}
