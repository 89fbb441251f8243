package election

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/lockapi"
)

// Run campaigns and calls lead once this candidate is elected. lead's context is canceled when ctx
// is done, the leadership is lost or the client is closed; lead must then return promptly. When it
// returns, Run resigns and returns its result. As with lockapi.Mutex.Do, lead's acquires are nested
// in the leadership.
//
// If the leadership was lost before lead returned, another candidate may have led in the meantime,
// so Run discards the result and campaigns again. Calls to lead never overlap. If a campaign fails,
// for example because ctx is done, Run returns its error.
func (e *Election) Run(ctx context.Context, lead func(ctx context.Context, token lockapi.Token) error) error {
	for {
		leadership, err := e.Campaign(ctx)
		if err != nil {
			return err
		}
		var result error // kept apart, because it can match ErrLost for another lock
		err = leadership.grant.Do(ctx, func(ctx context.Context, token lockapi.Token) error {
			result = lead(ctx, token)
			return nil
		})
		if err == nil || errors.Is(err, lockapi.ErrUnknown) { // an unconfirmed resignation is no loss
			return result
		}
	}
}
