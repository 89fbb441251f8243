package agent_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// script answers an agent's commands with results, one each, and returns the commands without what
// the session adds. A zero result is a lost response.
func script(t *testing.T, op api.Op, call func(context.Context, *agent.Agent), results ...api.Result) []api.Command {
	var sent []api.Command
	inWorld(t, func(t *testing.T, w *world) {
		a, line := w.Agent()
		line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op != op {
				return pass()
			}
			r := results[min(len(sent), len(results)-1)]
			c.Session = 0
			c.Seq, c.Mark = 0, 0
			sent = append(sent, c)
			if r.Status == 0 {
				return r, sessiontest.ErrLine
			}
			return r, nil
		}, nil)
		call(w.Ctx, a)
	})
	return sent
}

func TestEveryArgumentReachesTheCommand(t *testing.T) {
	x, writes := []api.LockSpec{{Name: "x"}}, []api.Write{{Name: "x", Kind: api.WriteDelete}}
	sessionless := agent.Beneficiary{Identity: "i", Proof: 3, Own: true}
	session := agent.Beneficiary{Identity: "i", Proof: 3, Own: true, Session: 4, Secret: api.Secret{5}}
	revoke := &keyspace.Request{Kind: keyspace.Revoke, Lease: 1}
	check := func(call func(context.Context, *agent.Agent), want api.Command) {
		t.Helper()
		if diff := cmp.Diff([]api.Command{want}, script(t, want.Op, call, api.Result{Status: api.StatusLate})); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
	}
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Release(ctx, sessionless, "x", 7) },
		api.Command{Op: api.OpRelease, Specs: x, Grant: 7, Behalf: api.BehalfNobody, Identity: "i", Proof: 3, Own: true})
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Extend(ctx, session, "x", 7, time.Hour) }, api.Command{
		Op: api.OpExtend, Specs: x, Grant: 7, MaxHold: api.Hour, Behalf: api.BehalfAnother, Identity: "i", For: 4,
		Secret: session.Secret,
	})
	for to, ref := range map[agent.Beneficiary]api.GrantRef{
		sessionless: {Grant: 7, Proof: 3}, session: backend.Ref(4, session.Secret, 7),
	} {
		check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Store(ctx, to, "x", 7, "v", 9) },
			api.Command{Op: api.OpStore, Specs: x, Body: "v", Within: []api.GrantRef{ref}, Expires: 9, Identity: "i"})
	}
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Write(ctx, "i", writes, 9) },
		api.Command{Op: api.OpWrite, Writes: writes, Expires: 9, Identity: "i"})
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.WriteAgain(ctx, "i", writes, 9) },
		api.Command{Op: api.OpWrite, Writes: writes, Expires: 9, Identity: "i", Reserve: true})
	check(func(ctx context.Context, a *agent.Agent) {
		_, err := a.Keyspace(ctx, "i", revoke, 9)
		assert.ErrorIs(t, err, backend.ErrUnavailable)
	}, api.Command{Op: api.OpKeyspace, Body: string(fsm.AppendKeyspaceRequest(nil, revoke)), Expires: 9, Identity: "i"})
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Force(ctx, "x", 4, 8, 9) },
		api.Command{Op: api.OpForce, Specs: x, For: 4, Token: 8, Expires: 9})
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.EndSession(ctx, 4) }, api.Command{Op: api.OpForce, For: 4})
	check(func(ctx context.Context, a *agent.Agent) {
		_, _ = a.EndWait(ctx, fsm.SessionlessWait{Session: 4, Seq: 6})
	},
		api.Command{Op: api.OpForce, For: 4, Target: 6})
	check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Recall(ctx, "x") },
		api.Command{Op: api.OpRecall, Specs: x})
	for _, q := range []agent.Request{
		{MaxHold: 2, MinHold: 1, MaxWaiters: 6, Within: []api.GrantRef{{Grant: 7}}, Notify: true, Expires: 9},
		{Converts: 7, Wait: time.Second},
	} {
		q.Specs, q.Owner = x, "o"
		q.For, q.Key = sessionless, api.Nonce{Lo: 1}
		check(func(ctx context.Context, a *agent.Agent) { _, _ = a.Acquire(ctx, q) }, api.Command{
			Op: api.OpAcquire, Specs: x, Owner: "o", Nonce: q.Key, Behalf: api.BehalfNobody, Identity: "i", Proof: 3,
			MaxHold: api.Duration(q.MaxHold), MinHold: api.Duration(q.MinHold), MaxWaiters: q.MaxWaiters, Within: q.Within,
			Notify: q.Notify, Expires: q.Expires, Converts: q.Converts, Wait: api.Duration(q.Wait),
			Detect: true,
		})
	}
}

func TestOnlyHarmlessCommandsAreRepeatedInTheNextSession(t *testing.T) {
	results := []api.Result{{}, {Status: api.StatusSessionGone}, {Status: api.StatusNotHeld}}
	sent := script(t, api.OpStore, func(ctx context.Context, a *agent.Agent) {
		_, err := a.Store(ctx, sessiontest.NoSession, "x", 1, "v", 0)
		assert.ErrorIs(t, err, backend.ErrUnknown)
	}, results...)
	require.Len(t, sent, 2, "a store is repeated")
	for kind, want := range map[keyspace.Kind]int{keyspace.Revoke: 2, keyspace.Transact: 3} {
		sent = script(t, api.OpKeyspace, func(ctx context.Context, a *agent.Agent) {
			_, _ = a.Keyspace(ctx, "", &keyspace.Request{Kind: kind}, 0)
		}, results...)
		require.Len(t, sent, want, fmt.Sprint(len(sent), " attempts of kind ", kind))
	}
	script(t, api.OpRecall, func(ctx context.Context, a *agent.Agent) {
		if r, err := a.Recall(ctx, "x"); err != nil || r.Status != api.StatusNotHeld {
			t.Errorf("recall: %v, %v", r.Status, err)
		}
	}, results...)
}

func TestRecallSucceedsIfTheRemainingHoldsEnd(t *testing.T) {
	unfinished := api.Result{Status: api.StatusOK}
	unfinished.MarkUnfinished()
	sent := script(t, api.OpRecall, func(ctx context.Context, a *agent.Agent) {
		if r, err := a.Recall(ctx, "x"); err != nil || r.Status != api.StatusOK {
			t.Errorf("got %v, %v; want %v", r.Status, err, api.StatusOK)
		}
	}, unfinished, api.Result{Status: api.StatusNotHeld})
	require.Len(t, sent, 2, "the remaining holds are not recalled")
}

// The later commands of a forced release are limited by a token instead of the expiry.
func TestForceContinues(t *testing.T) {
	one := api.ForcedOut(1)
	one.Token = 1
	for _, last := range []api.Result{{Status: api.StatusNotHeld}, one} {
		inWorld(t, func(t *testing.T, w *world) {
			a, line := w.Agent()
			reader := sessiontest.Request(sessiontest.NoSession, "x", 0)
			reader.Specs = []api.LockSpec{backend.Shared("x")}
			for range 200 {
				w.Gets(a, reader, api.StatusOK)
			}
			line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				if c.LastToken != 0 && c.Expires == 0 {
					return last, nil
				}
				return pass()
			}, nil)
			r, err := a.Force(w.Ctx, "x", 0, 0, api.Instant(api.Hour))
			first := line.Executed(api.OpForce)[0].Result
			if err != nil || r.Status != api.StatusOK || r.Forced() != first.Forced()+last.Forced() || r.Token != first.Token {
				t.Errorf("%+v, %v after %+v", r, err, first)
			}
		})
	}
}
