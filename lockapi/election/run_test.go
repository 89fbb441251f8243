package election_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// Run campaigns again after a loss, but not before lead has returned, and whatever it returned.
func TestRunAfterALoss(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	var tokens []lockapi.Token
	leading := false
	err := election.New(c, "seat", "a").Run(t.Context(), func(ctx context.Context, token lockapi.Token) error {
		if leading {
			t.Error("it leads twice at the same time")
		}
		leading = true
		defer func() { leading = false }()
		tokens = append(tokens, token)
		if len(tokens) == 3 {
			return nil
		}
		endSession(t, machine, c)
		<-ctx.Done()
		if cause := context.Cause(ctx); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("the cause is %v", cause)
		}
		if len(tokens) == 1 {
			return errors.New("a result that does not count")
		}
		return nil
	})
	if err != nil || len(tokens) != 3 || tokens[0] >= tokens[1] || tokens[1] >= tokens[2] {
		t.Errorf("tokens %d, %v", tokens, err)
	}
}

// Run resigns, however lead ends.
func TestRunResigns(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	seat := election.New(newClient(t, machine), "seat", "a")
	ctx, cancel := context.WithCancel(t.Context())
	failed := errors.New("failed")
	for _, c := range []struct {
		how  string
		lead func(context.Context, lockapi.Token) error
		want error
	}{
		{"success", func(context.Context, lockapi.Token) error { return nil }, nil},
		{"error", func(context.Context, lockapi.Token) error { return failed }, failed},
		{"panic", func(context.Context, lockapi.Token) error { panic(failed) }, failed},
		{"end of the context", func(ctx context.Context, _ lockapi.Token) error {
			cancel()
			<-ctx.Done()
			return ctx.Err()
		}, context.Canceled},
	} {
		err := func() (err error) {
			defer func() {
				if p := recover(); p != nil {
					err = p.(error)
				}
			}()
			return seat.Run(ctx, c.lead)
		}()
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v; want %v", c.how, err, c.want)
		}
		waitFor(t, machine, func(l api.LockView) bool { return l.Holds == 0 })
	}
	assert.ErrorIs(t, seat.Run(ctx, nil), context.Canceled, "with a context that has ended")
}

// A silent backend does not respond to releases.
type silent struct{ backend.Backend }

func (s silent) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpRelease {
		<-ctx.Done()
		return api.Result{}, lockapi.ErrUnknown
	}
	return s.Backend.Do(ctx, c)
}

// The service stops responding after the leader has finished its work. An unconfirmed resignation
// is not a loss, so the candidate does not lead again.
func TestRunWithUnconfirmedResign(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	client, err := lockapi.New(silent{machine}, lockapi.Options{})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer client.Close(ctx)
	done := errors.New("done")
	err = election.New(client, "seat", "a").Run(ctx, func(context.Context, lockapi.Token) error {
		cancel()
		return done
	})
	assert.ErrorIs(t, err, done)
}

// A candidate whose client has been closed must not win and resign in a loop.
func TestRunAfterClose(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	campaigns := 0
	c, err := lockapi.New(machine, lockapi.Options{OnReport: func(context.Context, lockapi.Report) {
		campaigns++
		if campaigns > 1 {
			cancel()
		}
	}})
	require.NoError(t, err)
	defer c.Close(t.Context())
	require.NoError(t, c.Close(ctx))
	err = election.New(c, "seat", "a").Run(ctx, func(context.Context, lockapi.Token) error {
		t.Error("it leads")
		return nil
	})
	assert.ErrorIs(t, err, lockapi.ErrClosed)
	require.Equal(t, 1, campaigns, "it has campaigned again")
}

func TestLeadersStandByForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		anna, ben := locks.Client(), locks.Client()
		_, err := election.New(anna, "a", "anna").Campaign(t.Context())
		require.NoError(t, err)
		_, err = election.New(ben, "b", "ben").Campaign(t.Context())
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		go election.New(anna, "b", "anna").Campaign(ctx)
		synctest.Wait()
		_, err = election.New(ben, "a", "ben").Campaign(ctx)
		require.ErrorIs(t, err, context.Canceled)
	})
}
