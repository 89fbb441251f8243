package agent_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// The response to a write or a forced release is lost, and then so is the agent's session. The
// command is neither executed again nor reported as failed: its outcome is unknown.
func TestAgentWritesAtMostOnce(t *testing.T) {
	for _, op := range []api.Op{api.OpWrite, api.OpForce} {
		t.Run(op.String(), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.Agent()
				b, _ := w.Agent()
				put := func(by *agent.Agent, value string) api.Token {
					r, err := by.Write(w.Ctx, "", []api.Write{{Name: "x", Kind: api.WritePut, Value: value}}, 0)
					if err != nil || r.Status != api.StatusOK {
						t.Fatalf("got %+v, %v; want StatusOK", r, err)
					}
					return r.Token
				}
				token := put(a, "one")
				l.Behave(sessiontest.LostAnswer(op), func(api.Outcome) bool { return false })
				done := make(chan error, 1)
				go func() {
					var err error
					if op == api.OpForce {
						_, err = a.Force(w.Ctx, "x", api.ReservedSession, 0, 0)
					} else {
						_, err = a.Write(w.Ctx, "", []api.Write{{Name: "x", Token: token, Kind: api.WriteDelete}}, 0)
					}
					done <- err
				}()
				time.Sleep(time.Second)
				put(b, "two")
				time.Sleep(2 * ttl)
				l.Heal()
				assert.ErrorIs(t, <-done, lockapi.ErrUnknown)
				if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Value != "two" {
					t.Errorf("it was released twice: %+v", v)
				}
			})
		})
	}
}

// An operator ends the agent's session after a response was lost. A write that returns a
// semaphore's token to an empty list must not run again once another client has taken that token.
func TestAgentCreatesAKeyAtMostOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		b, _ := w.Agent()
		_, err := a.Recall(w.Ctx, "x") // opens its session
		assert.NoError(t, err)
		l.Behave(sessiontest.LostAnswer(api.OpWrite), func(api.Outcome) bool { return false })
		done := make(chan error, 1)
		go func() {
			_, err := a.Write(w.Ctx, "", []api.Write{{Name: "x", Kind: api.WritePut, Value: "token"}}, 0)
			done <- err
		}()
		time.Sleep(time.Second)
		pop := api.Write{Name: "x", Kind: api.WriteDelete, Token: w.Show("x").Holders[0].Token}
		_, err = b.Write(w.Ctx, "", []api.Write{pop}, 0)
		assert.NoError(t, err)
		_, err = b.EndSession(w.Ctx, l.Sent(api.OpWrite)[0].Session)
		assert.NoError(t, err)
		l.Heal()
		assert.ErrorIs(t, <-done, lockapi.ErrUnknown)
		if v := w.Show("x"); len(v.Holders) != 0 {
			t.Errorf("it was created twice: %+v", v)
		}
	})
}
