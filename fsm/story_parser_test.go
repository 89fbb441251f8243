package fsm_test

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/test/story"
)

var _ = fsm.ParseWith(story.Entry, story.Command, story.Number)
