package session_test

import (
	"context"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A holder is a client with a grant of "x".
type holder struct {
	*world
	client *lockapi.Client
	line   *sessiontest.Line
	grant  *lockapi.Grant
}

func errorOf[T any](_ T, err error) error { return err }

// holderCalls has the calls that send one command and wait for its response.
var holderCalls = map[string]func(context.Context, holder) error{
	"Acquire":    func(ctx context.Context, h holder) error { return errorOf(h.client.Mutex("y").Acquire(ctx)) },
	"TryAcquire": func(ctx context.Context, h holder) error { return errorOf(h.client.Mutex("y").TryAcquire(ctx)) },
	"Release":    func(ctx context.Context, h holder) error { return h.grant.Release(ctx) },
	"Finish":     func(ctx context.Context, h holder) error { return h.grant.Finish(ctx, job.EndOf(nil)) },
	"Extend":     func(ctx context.Context, h holder) error { return h.grant.Extend(ctx, time.Hour) },
	"Store":      func(ctx context.Context, h holder) error { return h.grant.Store(ctx, "v") },
	"Upgrade":    func(ctx context.Context, h holder) error { return errorOf(h.grant.Upgrade(ctx)) },
	"Downgrade":  func(ctx context.Context, h holder) error { return errorOf(h.grant.Downgrade(ctx)) },
	"ExpectJob":  func(ctx context.Context, h holder) error { return h.client.ExpectJob(ctx, "j", time.Hour) },
	"Close":      func(ctx context.Context, h holder) error { return h.client.Close(ctx) },
	"StoreWithin": func(ctx context.Context, h holder) error {
		return h.client.StoreWithin(lockapi.Within(ctx, h.grant.Chain()), "x", "v")
	},
}

// forCalls runs test for each of the named holderCalls, with a new holder.
func forCalls(t *testing.T, names string, test func(t *testing.T, h holder, call func() error)) {
	for name := range strings.FieldsSeq(names) {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				acquire := c.Mutex("x").Acquire
				switch name {
				case "Finish":
					acquire = sessiontest.RunOf(c.Job("x", job.Spec{}))
				case "Upgrade":
					acquire = c.RWMutex("x").RAcquire
				}
				h := holder{w, c, l, w.Take(acquire)}
				synctest.Wait()
				l.Forget()
				test(t, h, func() error { return holderCalls[name](w.Timeout(2*time.Second), h) })
			})
		})
	}
}

// respondOnce responds to the next command without executing it.
func respondOnce(l *sessiontest.Line, status api.Status, err error) {
	l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
		l.Heal()
		return api.Result{Status: status}, err
	}, nil)
}

func TestEveryCallIsRetriedUnchanged(t *testing.T) {
	const all = "Acquire TryAcquire Release Finish Extend Store StoreWithin Upgrade Downgrade ExpectJob Close"
	for _, failure := range []error{&backend.OverloadError{}, lockapi.ErrUnavailable, lockapi.ErrUnknown} {
		forCalls(t, all, func(t *testing.T, h holder, call func() error) {
			respondOnce(h.line, 0, failure)
			require.NoError(t, call())
			if sent := h.line.Sent(); len(sent) != 2 || !reflect.DeepEqual(sent[0].Command, sent[1].Command) {
				t.Errorf("after %v: sent %+v", failure, sent)
			}
		})
	}
}

func TestOnlyReleasesOutlastARejection(t *testing.T) {
	forCalls(t, "Release Finish Close", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrForbidden)
		require.NoError(t, call())
		h.WantIdle("x")
	})
	forCalls(t, "Acquire Extend Store StoreWithin Upgrade ExpectJob", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrUnsupported)
		require.ErrorIs(t, call(), lockapi.ErrUnsupported)
		require.NoError(t, call(), "the second call")
		synctest.Wait() // a rejected upgrade probes its grant in the background
		h.WantSettled(h.client, h.line)
	})
	forCalls(t, "Downgrade", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrUnsupported)
		require.ErrorIs(t, call(), lockapi.ErrUnsupported)
		h.WantIdle("x")
	})
}

// No timer fires while the host sleeps, so each call must read the clock itself.
func TestEveryCallChecksTheClock(t *testing.T) {
	forCalls(t, "Finish Extend Store Upgrade Downgrade", func(t *testing.T, h holder, call func() error) {
		h.Stall(ttl)
		require.ErrorIs(t, call(), lockapi.ErrLost)
		require.Empty(t, h.line.Sent(api.OpExtend, api.OpStore, api.OpAcquire), "an expired grant was used")
	})
	forCalls(t, "Acquire ExpectJob", func(t *testing.T, h holder, call func() error) {
		h.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRenew {
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, nil)
		h.Stall(ttl)
		require.NoError(t, call())
		require.False(t, h.grant.Valid(), "a response that names no event has revived the grant")
	})
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.theirs)
		synctest.Wait()
		w.Stall(time.Minute)
		require.True(t, g.ValidUntil().IsZero(), "an expired grant has a deadline")
	})
}

func TestEveryResponseCanReportALoss(t *testing.T) {
	forCalls(t, "Release Extend Store Upgrade", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusNotHeld, nil)
		require.ErrorIs(t, call(), lockapi.ErrLost)
		require.False(t, h.grant.Valid(), "the grant is still valid")
	})
}

func TestEveryResponseCanEndTheSession(t *testing.T) {
	for _, c := range []struct {
		status    api.Status
		err, want error
	}{
		{api.StatusSessionGone, nil, lockapi.ErrSessionGone},
		{api.StatusBadSecret, nil, backend.ErrBadSecret},
		{api.StatusSeqReused, nil, lockapi.ErrLost},
		{0, lockapi.ErrSessionGone, lockapi.ErrSessionGone},
		{0, backend.ErrBadSecret, backend.ErrBadSecret},
		{0, lockapi.ErrClosed, lockapi.ErrClosed},
	} {
		forCalls(t, "Acquire Release Extend Store", func(t *testing.T, h holder, call func() error) {
			unrelated := kit.GrantContext(h.Acquire(h.client.Mutex("z")))
			respondOnce(h.line, c.status, c.err)
			_ = call() // an acquire can succeed in the next session
			require.ErrorIs(t, context.Cause(unrelated), c.want)
		})
	}
	forCalls(t, "Extend Store", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusOldSeq, nil) // a copy of the process is ahead
		require.ErrorIs(t, call(), lockapi.ErrSessionGone)
	})
	forCalls(t, "Acquire ExpectJob", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusSessionGone, nil)
		require.NoError(t, call(), "in the next session")
	})
}

func TestEveryResponseRenewsTheLease(t *testing.T) {
	forCalls(t, "Acquire Release Extend Store ExpectJob", func(t *testing.T, h holder, call func() error) {
		unrelated := h.Acquire(h.client.Mutex("z"))
		time.Sleep(time.Second)
		require.NoError(t, call())
		require.True(t, near(time.Until(unrelated.ValidUntil()), leaseDuration), "the lease was not renewed")
	})
}

func TestUnansweredCallIsSettledLater(t *testing.T) {
	forCalls(t, "Acquire Release Extend Store Upgrade ExpectJob", func(t *testing.T, h holder, call func() error) {
		h.line.Cut()
		err := call()
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		h.line.Heal()
		time.Sleep(time.Second)
		h.WantSettled(h.client, h.line)
		require.NoError(t, call(), "the second call")
	})
}

// Otherwise an idle session would never let the service forget its responses.
func TestRenewalAcknowledgesResponses(t *testing.T) {
	forCalls(t, "Extend", func(t *testing.T, h holder, call func() error) {
		require.NoError(t, call())
		time.Sleep(ttl / 2)
		require.Greater(t, h.line.Sent(api.OpRenew)[0].Mark, h.line.Sent(api.OpExtend)[0].Seq, "the mark is stuck")
	})
}
