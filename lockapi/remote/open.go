package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// waitToOpen waits until a session may be opened. The caller must call done after the response.
//
// A process may open a hundred thousand sessions concurrently. If it sent all the opens together,
// the first sessions would expire while their attaches and renewals waited behind the remaining
// opens. So at most opensMax are in flight. Opens also wait while existing sessions have overdue
// commands: if the client or the node is saturated, one more session could cost the others their
// locks.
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
			b.log.Debug("remote: delaying new sessions while commands are overdue")
		}
		select {
		case <-time.After(checkInterval):
			continue
		case <-b.ctx.Done():
			err = backend.ErrClosed
		case <-ctx.Done():
			err = fmt.Errorf("%w: new sessions are delayed while commands are overdue: %w", backend.ErrUnavailable, ctx.Err())
		}
		done()
		return nil, err
	}
	return done, nil
}

// anyOverdue reports whether any command is overdue.
func (b *Backend) anyOverdue() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.link != nil && len(b.link.progress.overdue) > 0
}
