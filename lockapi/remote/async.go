package remote

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// Async is an optional method of a backend, with which a client keeps idle sessions cheap.
func (b *Backend) Async() *async.Backend { return &b.async }

// startAsync is async.Backend.Start.
func (b *Backend) startAsync(c api.Command, respond pending.Func) (withdraw func(), err error) {
	ticket, err := b.submit(&c, nil, respond)
	if err != nil {
		return nil, err
	}
	return func() { _ = b.withdraw(ticket, context.Canceled) }, nil
}

// attachAsync is async.Backend.Attach.
func (b *Backend) attachAsync(ctx context.Context, a backend.Attachment) (*mailbox.Mailbox, error) {
	r := mailbox.ForListener(&b.work)
	return r, b.attachReader(ctx, a, r)
}
