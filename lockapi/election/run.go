package election

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Run campaigns and calls lead once this candidate is elected. lead's context is canceled when ctx
// is done, the leadership is lost or the client is closed; lead must then return promptly. When it
// returns, Run resigns and returns its result. As with lockapi.Mutex.Do, lead's acquires are nested
// in the leadership.
//
// If the leadership was lost before lead returned, another candidate may have led in the meantime,
// so Run discards the result and campaigns again. Calls to lead never overlap. If a campaign fails,
// for example because ctx is done or is nested in a lock that was lost, Run returns its error.
//
// If lead does not return after a loss, the next candidate takes over after the grace period: three
// TTLs, and at least 30 s.
func (e *Election) Run(ctx context.Context, lead func(ctx context.Context, token lockapi.Token) error) error {
	for {
		leadership, err := e.Campaign(ctx)
		if err != nil {
			return err
		}
		var result error // kept apart, because it can match ErrLost for another lock
		err = leadership.grant.Do(ctx, func(ctx context.Context, token lockapi.Token) error {
			result = lead(ctx, token)
			return session.LossOf(ctx) // if it is an enclosing lock's, the next campaign fails
		})
		if err == nil {
			return result
		}
	}
}
