package session_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A restarting service refuses connections until it is up, and then has no leader for a minute.
type restarting struct {
	*sessiontest.Line
	up time.Time
}

func (r restarting) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if time.Since(r.up) < time.Minute {
		return api.Result{}, lockapi.ErrUnavailable
	}
	return r.Line.Do(ctx, c)
}

func (r restarting) Diagnose() error                 { return outageError(time.Now().Before(r.up)) }
func (restarting) Reach(context.Context) error       { return nil }
func (restarting) ReportOutages(*slog.Logger) func() { return func() {} }

type outageError bool

func (outageError) Error() string   { return "no node with a leader" }
func (e outageError) Refused() bool { return bool(e) }

func TestOnlyATryGivesUpOnRefusals(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		upIn := func(d time.Duration) *lockapi.Mutex {
			line := &sessiontest.Line{Backend: w.Machine.Another()}
			w.Lines = append(w.Lines, line)
			return w.clientOf(restarting{line, time.Now().Add(d)}, lockapi.Options{}).Mutex("x")
		}
		_, err := upIn(4 * time.Second).TryAcquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrUnavailable)
		require.NotErrorIs(t, err, context.Canceled, "it would pass for a shutdown")
		w.Release(w.Take(upIn(2 * time.Second).TryAcquire))
		w.Release(w.Acquire(upIn(time.Minute)))
	})
}
