package remote

import (
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// retryLater sends a's command again after the pause that the overloaded node asked for. The
// link is not replaced: commands are the leader's work, whichever node forwards them. If the
// link is replaced for another reason, the command is sent on the new one at once.
func (b *Backend) retryLater(a *call, overload *backend.OverloadError) {
	if overload == nil { // the node gave no details
		overload = &backend.OverloadError{}
	}
	a.overload = overload
	key := a.key
	b.afterPause(overload, func() {
		// Look the call up: the caller of a may have given up, and another waits.
		if first := b.inflight[key]; first != nil && first.sentOn == nil {
			b.send(first)
		}
	})
}

// afterPause runs f, with mu held, after the pause that the overloaded node asked for.
func (b *Backend) afterPause(overload *backend.OverloadError, f func()) {
	time.AfterFunc(backend.PauseAfter(overload, 0), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if !b.closed {
			f()
		}
	})
}
