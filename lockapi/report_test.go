package lockapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

type traceKey struct{}

// reports collects what a hook receives.
type reports struct {
	mu    sync.Mutex // guards the fields below
	lines []string
	last  lockapi.Report
}

func (h *reports) add(ctx context.Context, r lockapi.Report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	line := fmt.Sprint(r.Outcome, " ", strings.Join(r.Names, ","))
	if r.Queued {
		line += fmt.Sprint(" queued ", r.Wait)
	}
	if trace := ctx.Value(traceKey{}); trace != nil {
		line += fmt.Sprint(" in ", trace)
	}
	if ctx.Err() != nil {
		line += " (ended)"
	}
	h.lines = append(h.lines, line)
	h.last = r
}

// want checks the reports since the previous call, and returns the last one.
func (h *reports) want(t *testing.T, lines ...string) lockapi.Report {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.lines, lines) {
		t.Errorf("got reports %q, want %q", h.lines, lines)
	}
	h.lines = nil
	return h.last
}

func TestEachAcquireIsReported(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var got reports
		c, _ := w.Client(lockapi.Options{OnReport: got.add})
		first, err := c.Mutex("a").Acquire(context.WithValue(w.Ctx, traceKey{}, "request"))
		require.NoError(t, err)
		r := got.want(t, "acquired a in request")
		require.Equal(t, first.Token, r.Token, "wrong token or error")
		require.NoError(t, r.Err)

		_, err = c.Mutex("a").TryAcquire(w.Ctx)
		r = got.want(t, "not_acquired a")
		require.Equal(t, err.Error(), r.Err.Error(), "the error is not the caller's")
		_, _ = c.Mutex("a").Acquire(w.Timeout(time.Second))
		_, _ = c.Mutex("").Acquire(w.Ctx)
		synctest.Wait()
		got.lines[0] = strings.TrimSuffix(got.lines[0], " (ended)") // the service's timer can be first
		assert.ErrorIs(t, got.want(t, "not_acquired a queued 1s", "failed ").Err, lockapi.ErrInvalid)

		var own reports
		pending := c.All(lockapi.Shared("b"), lockapi.Shared("a")).WithReport(own.add).AcquireAsync(w.Ctx)
		time.Sleep(3 * time.Second)
		w.Release(first)
		w.Granted(pending)
		require.NoError(t, c.Close(w.Ctx)) // no loss
		got.want(t, "acquired b,a queued 3s")
		own.want(t, "acquired b,a queued 3s")
	})
}

func TestAGrantThatOvertakesItsResponseWasQueued(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var got reports
		c, line := w.Client(lockapi.Options{OnReport: got.add})
		other, _ := w.Client(lockapi.Options{})
		first := w.Acquire(other.Mutex("a"))
		line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire {
				defer time.Sleep(time.Second)
			}
			return pass()
		}, nil)
		granted := w.Begin(c.Mutex("a"))
		synctest.Wait()
		w.Release(first)
		<-granted
		got.want(t, "acquired a queued 1s")
	})
}

func TestEachLossIsReportedOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var got reports
		c, line := w.Client(lockapi.Options{OnReport: got.add})
		ctx, cancel := context.WithCancel(context.WithValue(w.Ctx, traceKey{}, "request"))
		g, err := c.Mutex("a").Acquire(ctx)
		require.NoError(t, err)
		cancel()
		time.Sleep(time.Minute)
		w.forceRelease("a")
		synctest.Wait()
		assert.ErrorIs(t, g.Release(w.Ctx), lockapi.ErrLost)
		r := got.want(t, "acquired a in request", "lost a in request")
		assert.ErrorIs(t, r.Err, lockapi.ErrLost)
		require.Equal(t, g.Token, r.Token, "wrong token or duration")
		require.Equal(t, time.Minute, r.Held, "wrong token or duration")

		reader, err := w.Acquire(c.Mutex("converted")).Downgrade(w.Ctx)
		require.NoError(t, err)
		_, err = reader.Upgrade(w.Ctx)
		require.NoError(t, err)
		w.forceRelease("converted")
		got.want(t, "acquired converted", "lost converted")

		g = w.Acquire(c.Mutex("unnoticed"))
		line.Behave(nil, func(api.Outcome) bool { return false })
		w.forceRelease("unnoticed")
		got.want(t, "acquired unnoticed")
		assert.ErrorIs(t, g.Release(w.Ctx), lockapi.ErrLost)
		got.want(t, "lost unnoticed")
	})
}

func TestLossDuringTheReportOfItsAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var got reports
		c, _ := w.Client(lockapi.Options{OnReport: func(ctx context.Context, r lockapi.Report) {
			if r.Outcome == lockapi.OutcomeAcquired && ctx.Value(traceKey{}) != nil {
				w.forceRelease("a") // before the new grant is watched
				synctest.Wait()
			}
			got.add(ctx, r)
		}})
		m := c.Mutex("a")
		w.Release(w.Acquire(m))
		g, err := m.Acquire(context.WithValue(w.Ctx, traceKey{}, "second"))
		require.NoError(t, err)
		r := got.want(t, "acquired a", "acquired a in second", "lost a in second")
		require.Equal(t, g.Token, r.Token, "the token is an earlier grant's")
	})
}

func TestABlockedHookDelaysNeitherRenewalsNorLosses(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		unblock := make(chan struct{})
		defer close(unblock)
		c, line := w.Client(lockapi.Options{OnReport: func(_ context.Context, r lockapi.Report) {
			if r.Outcome == lockapi.OutcomeLost || r.Names[0] == "slow" {
				<-unblock
			}
		}})
		w.Acquire(c.Mutex("forced"))
		kept := kit.GrantContext(w.Acquire(c.Mutex("kept")))
		go func() { _, _ = c.Mutex("slow").Acquire(w.Ctx) }()
		w.forceRelease("forced")
		time.Sleep(3 * ttl)
		require.NoError(t, kept.Err(), "the session was not renewed")
		line.Cut()
		time.Sleep(ttl)
		assert.ErrorIs(t, context.Cause(kept), lockapi.ErrLost)
	})
}

func TestAHookThatPanicsLeavesNoHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{OnReport: func(context.Context, lockapi.Report) { panic(errWork) }})
		defer func() {
			require.NotNil(t, recover(), "the panic was swallowed")
			w.WantIdle("a")
		}()
		_, _ = c.Mutex("a").Acquire(w.Ctx)
	})
}
