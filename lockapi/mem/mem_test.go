package mem_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestContract(t *testing.T) {
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		b := mem.New()
		t.Cleanup(func() {
			assert.NoError(t, b.Close())
		})
		return b
	})
}

// Backends that share a state machine see the same sessions. Its timer runs as long as one of them
// is open.
func TestUsersShareAMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := mem.New()
		one, two := first.Another(), first.Another()
		open := func(b backend.Backend) api.SessionID {
			r, err := b.Do(t.Context(), api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
			if err != nil || r.Status != api.StatusOK {
				t.Fatalf("got %+v, %v; want StatusOK", r, err)
			}
			return r.Session
		}
		id := open(one)
		if other := open(two); other != id {
			t.Errorf("two machines: sessions %d and %d", id, other)
		}
		events, err := two.Attach(t.Context(), backend.Attachment{Session: id, Renewal: 1})
		require.NoError(t, err)
		for _, b := range []*mem.Backend{first, one} {
			require.NoError(t, b.Close())
		}
		start := time.Now()
		o, more := <-events // the timer alone ends the session
		if !more || o.Kind != api.OutcomeEnded || time.Since(start) != time.Second {
			t.Errorf("%+v after %v", o, time.Since(start))
		}
		if _, more := <-events; more {
			t.Error("something came after the end")
		}
		require.NoError(t, two.Close())
	})
}

// A renewal moves a deadline. The timer that was set for the old deadline finds nothing due,
// and must be set again, or the session would never end.
func TestTimerAfterARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		r, err := b.Do(t.Context(), api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
		if err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %+v, %v; want StatusOK", r, err)
		}
		events, err := b.Attach(t.Context(), backend.Attachment{Session: r.Session, Renewal: 1})
		require.NoError(t, err)
		time.Sleep(600 * time.Millisecond)
		renewed := time.Now()
		if r, err := b.Do(t.Context(), api.Command{Op: api.OpRenew, Session: r.Session, Seq: 2}); err !=
			nil || r.Status != api.StatusOK {
			t.Fatalf("got %+v, %v; want StatusOK", r, err)
		}
		select {
		case o := <-events:
			if o.Kind != api.OutcomeEnded || time.Since(renewed) != time.Second {
				t.Errorf("%+v after %v", o, time.Since(renewed))
			}
		case <-time.After(time.Minute):
			t.Error("the session did not end")
		}
	})
}

// A state machine outlives its clients, so tokens keep increasing.
func TestNamedMachinesStay(t *testing.T) {
	ctx := context.Background()
	open := func() *lockapi.Client {
		c, err := lockapi.Open(ctx, "mem://stays", lockapi.Options{})
		require.NoError(t, err)
		return c
	}
	var last api.Token
	for range 3 {
		c := open()
		g, err := c.Mutex("x").Acquire(ctx)
		require.NoError(t, err)
		if api.Token(g.Token) <= last {
			t.Errorf("token %d after %d", g.Token, last)
		}
		last = api.Token(g.Token)
		require.NoError(t, c.Close(ctx))
	}
}

func TestURL(t *testing.T) {
	for _, bad := range []string{"mem:x", "mem://u@x", "mem://x/path", "mem://x?q=1", "mem://x#f"} {
		if _, err := lockapi.Open(context.Background(), bad, lockapi.Options{}); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: got %v; want ErrInvalid", bad, err)
		}
	}
}

// A reader that takes no events does not block the state machine, and ends with its session,
// context or backend.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		c := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second}
		for _, end := range []string{"expires", "context", "close"} {
			c.Nonce.Lo++
			r, err := b.Do(t.Context(), c)
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			events, err := b.Attach(ctx, backend.Attachment{Session: r.Session, Renewal: 1})
			require.NoError(t, err)
			_, err = b.Do(t.Context(), api.Command{
				Op: api.OpAcquire, Session: r.Session, Seq: 1, Mark: 1, MaxHold: 1,
				Specs: []api.LockSpec{{Name: end, Kind: api.KindLock, Mode: api.Exclusive}},
			})
			require.NoError(t, err)
			time.Sleep(100 * time.Millisecond) // now the loss waits for the reader
			synctest.Wait()
			switch end {
			case "expires":
				time.Sleep(2 * time.Second)
				if o := <-events; o.Kind != api.OutcomeLoss {
					t.Errorf("first %+v", o)
				}
				if o := <-events; o.Kind != api.OutcomeEnded {
					t.Errorf("then %+v", o)
				}
			case "context":
				cancel()
			case "close":
				require.NoError(t, b.Close())
			}
			synctest.Wait()
			if o, open := <-events; open {
				t.Errorf("%s: %+v came after the end", end, o)
			}
			cancel()
		}
	})
}

// A resource can outlive a state machine, even one in a bubble, whose clock is in 2000.
//
//fault:mem-repeats-tokens
func TestTokensRiseAcrossMachines(t *testing.T) {
	// The package was initialized after this, by the real clock.
	last := fsm.FloorAt(api.WallTime(time.Now().Add(-24 * time.Hour).UnixNano()))
	for range 3 {
		synctest.Test(t, func(t *testing.T) {
			b := mem.New()
			defer b.Close()
			opened, err := b.Do(t.Context(), api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
			require.NoError(t, err)
			granted, err := b.Do(t.Context(), api.Command{
				Op: api.OpAcquire, Session: opened.Session, Seq: 1, Mark: 1,
				Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
			})
			if err != nil || granted.Token <= last {
				t.Errorf("got token %v, %v; want one above %v", granted.Token, err, last)
			}
			last = granted.Token
		})
	}
}

// A bubble's clock reaches the present, as if the state machine had run for years.
//
//fault:mem-ignores-clock
func TestTokensFollowTheClock(t *testing.T) {
	present := time.Now().Add(time.Minute)
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		time.Sleep(time.Until(present))
		opened, err := b.Do(t.Context(), api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
		require.NoError(t, err)
		granted, err := b.Do(t.Context(), api.Command{
			Op: api.OpAcquire, Session: opened.Session, Seq: 1, Mark: 1,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		})
		require.NoError(t, err)
		require.Greater(t, granted.Token, fsm.FloorAt(api.WallTime(present.UnixNano())))
	})
}
