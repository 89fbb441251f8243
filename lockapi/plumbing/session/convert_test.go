package session_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// lateWithdrawal executes conversions and drops their responses. Their withdrawals arrive when the
// returned function is called.
func lateWithdrawal(l *sessiontest.Line) (arrives func()) {
	open := make(chan struct{})
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		switch {
		case c.Converts != 0 && isOpen(open):
			return pass()
		case c.Converts != 0:
			_, _ = pass()
			<-ctx.Done()
			return api.Result{}, sessiontest.ErrLine
		case c.Op == api.OpAbandon:
			<-open
		}
		return pass()
	}, nil)
	return sync.OnceFunc(func() { close(open) })
}

func isOpen(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// An upgrade is granted, but its caller gives up before the response. Until it is withdrawn, the
// service does not know the original grant.
func TestUpgradeInDoubt(t *testing.T) {
	for name, then := range map[string]func(t *testing.T, w *world, g *lockapi.Grant, arrives func()){
		"released": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			time.AfterFunc(time.Second, arrives)
			w.Release(g)
		},
		"released in the background": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			ctx, cancel := context.WithCancel(w.Ctx)
			cancel()
			assert.ErrorIs(t, g.Release(ctx), lockapi.ErrUnknown)
			arrives()
		},
		"extended": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			time.AfterFunc(time.Second, arrives)
			assert.NoError(t, g.Extend(w.Ctx, time.Minute))
			w.Release(g)
		},
		"downgraded in vain": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			ctx, cancel := context.WithCancel(w.Ctx)
			cancel()
			if _, err := g.Downgrade(ctx); err == nil || g.Valid() {
				t.Errorf("got %v; want an error, and an invalid grant", err)
			}
			time.Sleep(100 * time.Millisecond) // its release finds nothing
			arrives()
		},
		"upgraded again": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			time.AfterFunc(time.Second, arrives)
			next, err := g.Upgrade(w.Ctx)
			if err != nil {
				t.Error(err)
				return
			}
			w.Release(next)
		},
		"forced": func(t *testing.T, w *world, g *lockapi.Grant, arrives func()) {
			a, _ := w.Agent()
			if _, err := a.Force(w.Ctx, "x", api.ReservedSession, 0, 0); err != nil {
				t.Error(err)
			}
			arrives()
			time.Sleep(time.Second)
			if g.Valid() {
				t.Error("its client believes that it still reads")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				g, err := c.RWMutex("x").RAcquire(w.Ctx)
				require.NoError(t, err)
				arrives := lateWithdrawal(l)
				ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
				defer cancel()
				if _, err := g.Upgrade(ctx); !errors.Is(err, lockapi.ErrUnknown) || !g.Valid() {
					t.Errorf("got %v; want ErrUnknown, and a valid grant", err)
				}
				then(t, w, g, arrives)
				time.Sleep(time.Second)
				synctest.Wait()
				w.WantIdle("x")
			})
		})
	}
}

// An upgrade is granted, and an operator revokes it before the response arrives.
func TestUpgradeForcedBeforeResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		a, _ := w.Agent()
		g, err := c.RWMutex("x").RAcquire(w.Ctx)
		require.NoError(t, err)
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Converts != 0 {
				if _, err := a.Force(w.Ctx, "x", api.ReservedSession, 0, 0); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
			}
			return r, err
		}, nil)
		if _, err := g.Upgrade(w.Ctx); !errors.Is(err, lockapi.ErrLost) || g.Valid() {
			t.Errorf("%v, valid %v", err, g.Valid())
		}
	})
}

// An extension arrives after an upgrade was granted, but before the client knows that. Nothing is
// lost.
func TestExtendDuringUpgrade(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g, err := c.RWMutex("x").WithMaxHold(time.Minute).RAcquire(w.Ctx)
		require.NoError(t, err)
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Converts != 0 {
				assert.ErrorIs(t, g.Extend(w.Ctx, time.Hour), lockapi.ErrNotHeld)
			}
			return r, err
		}, nil)
		work := kit.GrantContext(g)
		next, err := g.Upgrade(w.Ctx)
		if err != nil || !next.Valid() || errors.Is(context.Cause(work), lockapi.ErrLost) {
			t.Errorf("got %v, %v; want a valid upgrade, and no loss", err, context.Cause(work))
		}
	})
}

// Two readers upgrade with the same key. The second must not get the first one's grant.
func TestUpgradeWithDuplicateKey(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.Agent()
		noSession := agent.Beneficiary{}
		var reads [2]api.Result
		for i := range reads {
			q := sessiontest.Request(noSession, "x", 0)
			q.Specs = []api.LockSpec{backend.Shared("x")}
			reads[i] = w.Gets(a, q, api.StatusOK)
		}
		upgrade := sessiontest.Request(noSession, "x", time.Hour)
		upgrade.MaxHold, upgrade.Key, upgrade.Converts = 0, api.Nonce{Lo: 1}, reads[0].Grant
		first := w.Asks(w.Ctx, a, upgrade)
		synctest.Wait()
		other := upgrade
		other.Converts = reads[1].Grant
		second := w.Asks(w.Ctx, a, other)
		synctest.Wait()
		if _, err := a.Release(w.Ctx, noSession, "x", reads[1].Grant); err != nil {
			t.Error(err)
		}
		if got := <-first; got.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", got)
		}
		if got := <-second; got.Status != api.StatusInvalid {
			t.Errorf("got %+v; want StatusInvalid", got)
		}
	})
}
