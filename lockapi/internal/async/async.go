// Package async defines what a backend provides so that its idle sessions need no goroutines. One
// connection can carry thousands of sessions, and their stacks, channels and timers would cost
// several times as much as their renewals. A background release uses it too, to be sent before its
// caller's next command.
package async

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
)

// A Backend has the variants of a backend's methods that use callbacks.
type Backend struct {
	// Owner is the backend that has these methods.
	Owner backend.Backend
	// Start is Do for an OpRenew or an OpRelease, but does not block. After an error, c was not
	// sent. Otherwise another goroutine calls respond once, without a lock that Start or withdraw
	// needs. respond must not block.
	//
	// withdraw does not block either. Afterwards c is not resent for this call, but might still
	// take effect, and respond might still be called.
	Start func(c api.Command, respond func(api.Key, api.Result, error)) (withdraw func(), err error)
	// Attach is the backend's Attach, but returns a mailbox for Mailbox.Listen.
	Attach func(ctx context.Context, a backend.Attachment) (*mailbox.Mailbox, error)
	// Timers are shared by the backend's sessions.
	Timers Timers
}

// Of returns b's variants, or nil. A wrapper that embeds a backend has none, because they would
// bypass the wrapper's own methods.
func Of(b backend.Backend) *Backend {
	if has, ok := b.(interface{ Async() *Backend }); ok && has.Async().Owner == b {
		return has.Async()
	}
	return nil
}
