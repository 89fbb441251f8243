package agent_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A node serves all Redis, etcd and HTTP clients through one session. The commands of some get no
// response: their requests do not arrive, or their responses are lost, again and again. Meanwhile,
// another client locks and unlocks more often than the session has slots. In the end, each command
// of the others has taken effect exactly once.
func TestUnansweredCommandsDelayOnlyTheirClient(t *testing.T) {
	for _, arrive := range []bool{false, true} {
		t.Run(fmt.Sprint("arrive=", arrive), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.Agent()
				w.Gets(a, sessiontest.Request(agent.Beneficiary{Identity: "alice", Proof: 7}, "warm", 0), api.StatusOK)
				l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
					if c.Identity == "" || c.Identity == "alice" {
						return pass()
					}
					if arrive {
						_, _ = pass()
					}
					select {
					case <-ctx.Done():
					case <-time.After(time.Second):
					}
					return api.Result{}, sessiontest.ErrLine
				}, nil)
				var slow sync.WaitGroup
				const greedy = 3
				for i := range greedy * api.WindowSize {
					slow.Go(func() {
						by := fmt.Sprint("mallory", i%greedy)
						w.Gets(a, sessiontest.Request(agent.Beneficiary{Identity: by, Proof: 7}, fmt.Sprint("slow/", i), 0), api.StatusOK)
					})
				}
				synctest.Wait()
				for range 2 * api.WindowSize {
					alice := agent.Beneficiary{Identity: "alice", Proof: 7}
					g, err := a.Acquire(w.Timeout(ttl), sessiontest.Request(alice, "x", 0))
					if err == nil {
						g, err = a.Release(w.Timeout(ttl), alice, "x", g.Grant)
					}
					if err != nil || g.Status != api.StatusOK {
						t.Errorf("got %+v, %v; want StatusOK", g, err)
						break
					}
				}
				l.Heal()
				slow.Wait()
				for i := range greedy * api.WindowSize {
					if v := w.Show(fmt.Sprint("slow/", i)); len(v.Holders) != 1 || v.Holders[0].Count != 1 {
						t.Fatalf("command %d did not take effect once: %+v", i, v)
					}
				}
				w.WantWindowKept(l)
			})
		})
	}
}
