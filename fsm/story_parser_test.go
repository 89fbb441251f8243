package fsm_test

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/testing/story"
)

var _ = fsm.ParseWith(story.Entry, story.Command, story.Number)
