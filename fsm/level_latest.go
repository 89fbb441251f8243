//go:build !nextlevel

package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// nextLevel is empty, except in the build that upgrade tests upgrade to: see level_next.go.
type nextLevel struct{}

func (*nextLevel) amendOpen(_ api.Level, r api.Result) api.Result { return r }

func (*nextLevel) code(*codec.Coder[[]byte], api.Level) {}
