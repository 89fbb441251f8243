package agent_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// The node's session ends while a command has no response. The command might have executed, so no
// refusal in the next session is definite, and a command that could hit the next holder is not
// sent again.
func TestRefusalAfterALostSessionIsUnknown(t *testing.T) {
	write := func(ctx context.Context, a *agent.Agent) (api.Result, error) {
		return a.Write(ctx, "", []api.Write{{Name: "x", Kind: api.WritePut, Token: 1, Value: "v"}}, 0)
	}
	force := func(ctx context.Context, a *agent.Agent) (api.Result, error) { return a.Force(ctx, "x", 0, 0, 0) }
	acquire := func(ctx context.Context, a *agent.Agent) (api.Result, error) {
		return a.Acquire(ctx, sessiontest.Request(sessiontest.NoSession, "x", 0))
	}
	for _, c := range []struct {
		op    api.Op
		send  func(context.Context, *agent.Agent) (api.Result, error)
		retry api.Status // in the next session
		want  error
	}{
		{api.OpWrite, write, api.StatusOK, nil},
		{api.OpWrite, write, api.StatusBusy, backend.ErrUnknown},
		{api.OpWrite, write, api.StatusLate, backend.ErrUnknown},
		{api.OpAcquire, acquire, api.StatusLate, backend.ErrUnknown},
		{api.OpForce, force, api.StatusOK, backend.ErrUnknown},
	} {
		sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
			a, line := w.Agent()
			line.Behave(func(_ context.Context, sent api.Command, pass sessiontest.Pass) (api.Result, error) {
				if sent.Op != c.op {
					return pass()
				}
				switch len(line.Sent(c.op)) {
				case 1:
					return api.Result{}, sessiontest.ErrLine
				case 2:
					return api.Result{Status: api.StatusSessionGone}, nil
				default:
					return api.Result{Status: c.retry}, nil
				}
			}, nil)
			_, err := c.send(w.Ctx, a)
			assert.ErrorIs(t, err, c.want, c.op.String(), c.retry.String())
		})
	}
}

// A keyed acquire is wanted exactly while a client waits for it.
func TestKeyedAcquireCountsItsCallers(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		a, line := w.Agent()
		wanted := make(chan bool, 3)
		line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			for c.Op == api.OpAcquire && len(wanted) < cap(wanted) {
				wanted <- caller.Of(ctx).Wants(c.Op, caller.Unsent)
				time.Sleep(100 * time.Millisecond)
			}
			return pass()
		}, nil)
		request := sessiontest.Request(sessiontest.NoSession, "x", 0)
		request.Key = backend.NewNonce()
		w.Asks(w.Timeout(50*time.Millisecond), a, request)
		w.Asks(w.Timeout(150*time.Millisecond), a, request)
		time.Sleep(time.Second)
		if got := [3]bool{<-wanted, <-wanted, <-wanted}; got != [3]bool{true, true, false} {
			t.Errorf("wanted with two, one and no callers: %v", got)
		}
	})
}

func TestManualKeyNearMisses(t *testing.T) {
	key := agent.ManualKey("x", 1, "key", "k")
	require.Equal(t, agent.ManualKey("x", 1, "key", "k"), key, "a retry has another key")
	for i, other := range []api.Nonce{
		agent.ManualKey("y", 1, "key", "k"), agent.ManualKey("x", 2, "key", "k"), agent.ManualKey("x", 1, "key k"),
	} {
		require.NotEqual(t, other, key, fmt.Sprint("request ", i, " counts as a retry"))
	}
	unnumbered := agent.ManualKey("x", 0)
	require.NotEqual(t, agent.ManualKey("x", 0), unnumbered, "requests without a number count as one")
}
