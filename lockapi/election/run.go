package election

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/lockapi"
)

// Run campaigns and calls lead once this candidate is elected. lead's context is canceled when ctx
// is done or the leadership is lost; lead must then return promptly. When it returns, Run resigns
// and returns its result.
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
		kept, err := leadership.run(ctx, lead)
		if kept {
			return err
		}
	}
}

// run calls lead and resigns. It reports whether the candidate led throughout.
func (l *Leadership) run(ctx context.Context, lead func(context.Context, lockapi.Token) error) (kept bool, err error) {
	leading, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	term := l.Context()
	defer context.AfterFunc(term, func() { cancel(context.Cause(term)) })()
	defer func() { // even if lead panics
		resigned := l.Resign(ctx)
		kept = resigned == nil || errors.Is(resigned, lockapi.ErrUnknown)
	}()
	return false, lead(leading, l.Token)
}
