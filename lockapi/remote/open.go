package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// waitToOpen waits until a session may be opened. The caller calls done when that is answered.
//
// A process may open a hundred thousand sessions at once. If it sent all opens together, the
// first sessions would expire before they are attached and renewed, since that would have to
// wait until all others are open. So only opensMax are under way at a time. And while commands
// of existing sessions are overdue, no session is opened: if the client or the node is at its
// limit, one more session could cost others their locks.
func (b *Backend) waitToOpen(ctx context.Context) (done func(), err error) {
	select {
	case b.openSlots <- struct{}{}:
	case <-b.ctx.Done():
		return nil, backend.ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
	}
	done = func() { <-b.openSlots }
	if err := ctx.Err(); err != nil { // both were ready
		done()
		return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	for logged := false; b.anyOverdue(); logged = true {
		if !logged {
			b.log.Debug("remote: no session is opened while commands of others are not answered in time")
		}
		select {
		case <-time.After(checkInterval):
			continue
		case <-b.ctx.Done():
			err = backend.ErrClosed
		case <-ctx.Done():
			err = fmt.Errorf("%w: no session is opened while commands of others are not answered in time: %w", backend.ErrUnavailable, ctx.Err())
		}
		done()
		return nil, err
	}
	return done, nil
}

// anyOverdue tells whether a command is overdue.
func (b *Backend) anyOverdue() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.link != nil && len(b.link.progress.overdue) > 0
}
