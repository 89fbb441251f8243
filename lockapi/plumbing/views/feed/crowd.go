package feed

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A message costs a node far more than an event in it. If a thousand watches of a busy prefix each
// sent one for every entry, little time would be left for locks. So after a batch, a watch pauses
// in proportion to the number of watches that are awake. That bounds the rate of all their messages
// together, and delays no event that follows a quiet period.

// A pause is the time for which a watch leaves new events unread. The zero value is none.
type pause struct {
	length time.Duration
	turned <-chan struct{} // ends it before the feed can discard those events
}

// nextPause returns the pause of a watch that has read all its events. Feed.mu is held.
func (f *Feed) nextPause() pause {
	awake := f.open - f.sleepers.size
	if awake < crowdMin {
		return pause{}
	}
	if f.turned == nil {
		f.turned = make(chan struct{})
	}
	return pause{time.Duration(awake) * pausePerWatch, f.turned}
}

// endPauses ends all current pauses. Feed.mu is held.
func (f *Feed) endPauses() {
	if f.turned != nil {
		close(f.turned)
		f.turned = nil
	}
}

// take returns when the pause or ctx ends, and clears the pause.
func (p *pause) take(ctx context.Context) {
	if p.length > 0 {
		wait.For(ctx, p.turned, p.length)
	}
	*p = pause{}
}
