package redis

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// newUnconnected returns a backend with one session and no subscriptions. Its clock starts now.
func newUnconnected(t *testing.T, s *server, own *session) *Backend {
	start := time.Now()
	b := &Backend{
		ctx: t.Context(), masters: masters{s}, now: func() time.Duration { return time.Since(start) },
		sessions: map[api.SessionID]*session{own.id: own},
	}
	b.machine = machine.New(&b.mu, b.now, func() {})
	t.Cleanup(b.machine.Wait)
	return b
}

// Redis renews a session's keys immediately, but its reply is so late that they no longer live for
// another TTL. A command, whose response extends the local lease by a TTL, must renew them again
// first.
func TestSlowRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		renewals := 0
		slow := newScripted(t, func(*redis.Script, []any, []any) any {
			renewals++
			if renewals == 1 {
				time.Sleep(2 * time.Second)
			}
			return []any{}
		})
		s := newSession(1, &api.Command{TTL: 4 * api.Second})
		s.add(&localHold{want: api.LockSpec{Name: "x"}, renewed: -time.Minute})
		b := newUnconnected(t, slow, s)
		require.NoError(t, b.lockFresh(t.Context(), 1))
		b.mu.Unlock()
		if renewals != 2 {
			t.Errorf("the keys were renewed %d times", renewals)
		}
	})
}

// During a renewal, the session gets a key that was set long before. The session is only as fresh
// as that key.
func TestKeySetDuringARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *Backend
		renewals, old := 0, time.Duration(0)
		s := newSession(1, &api.Command{TTL: 4 * api.Second})
		s.add(&localHold{want: api.LockSpec{Name: "x"}, renewed: old})
		b = newUnconnected(t, newScripted(t, func(*redis.Script, []any, []any) any {
			renewals++
			if renewals == 1 {
				b.mu.Lock()
				s.add(&localHold{want: api.LockSpec{Name: "y"}, renewed: old})
				b.mu.Unlock()
			}
			return []any{}
		}), s)
		time.Sleep(time.Minute)
		require.NoError(t, b.lockFresh(t.Context(), 1))
		b.mu.Unlock()
		if renewals != 2 {
			t.Errorf("the keys were renewed %d times", renewals)
		}
	})
}

// A session is as fresh as its oldest key, regardless of the order in which it got them.
func TestFreshness(t *testing.T) {
	old, now := &localHold{renewed: 0}, &localHold{renewed: time.Hour}
	for _, all := range [][]*localHold{{old, now}, {now, old}} {
		s := newSession(1, &api.Command{TTL: 60 * api.Second})
		for _, h := range all {
			s.add(h)
		}
		if s.Fresh(time.Hour) {
			t.Error("a command would be answered without a renewal")
		}
	}
}

// A command gets a response without a renewal, and then Redis is unreachable. The local lease ends
// before the keys, even if the client's clock counts only nine tenths of the server's. Yet a busy
// session needs no more than five renewals per TTL.
func TestFreshKeysOutlastASlowClock(t *testing.T) {
	for _, ttl := range []time.Duration{500 * time.Millisecond, 2 * time.Second, 10 * time.Second, time.Hour} {
		s := newSession(1, &api.Command{TTL: api.Duration(ttl)})
		s.add(&localHold{})
		require.True(t, s.Fresh(ttl/5), "the keys are renewed too often")
		for now := time.Duration(0); s.Fresh(now); now += ttl / 1000 {
			if ends := (now + ttl - lease.Margin(ttl)) * 10 / 9; ends > s.life {
				t.Fatalf("after a response at %v, the local lease ends at %v, the keys at %v", now, ends, s.life)
			}
		}
	}
}

// A session's keys are fresh when a command starts, and the process is paused before the response.
// The local lease must not count from the end of the pause.
func TestPauseBeforeResponse(t *testing.T) {
	b := backendOf(masters{newScripted(t, func(*redis.Script, []any, []any) any { return []any{} })})
	defer b.Close()
	own, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	require.NoError(t, b.lockFresh(t.Context(), own.Session))
	defer b.mu.Unlock()
	checked := b.machine.Now()
	time.Sleep(10 * time.Millisecond)
	if r := b.apply(api.Command{Op: api.OpRenew, Session: own.Session, Seq: 1}); r.At != checked {
		t.Errorf("%v, as of %v after the check", r.Status, r.At.Sub(checked))
	}
}

// Redis has lost all keys. The renewal that detects this ends all grants; otherwise a lock could be
// extended or reentered while another client holds it.
func TestAllKeysLost(t *testing.T) {
	var server *server
	token := int64(0)
	server = newScripted(t, func(script *redis.Script, keys, _ []any) any {
		switch script {
		case server.acquiring:
			token++
			return []any{int64(0), token}
		case server.renewing:
			lost := make([]any, len(keys))
			for i := range lost {
				lost[i] = int64(i + 1)
			}
			return lost
		}
		return []any{}
	})
	b := backendOf(masters{server})
	defer b.Close()
	own, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	for seq := api.Seq(1); seq < 3*fsm.SweepMax; seq++ {
		wants := []api.LockSpec{backend.Exclusive(fmt.Sprint(seq))}
		if r, err := b.Do(t.Context(), api.Command{
			Op: api.OpAcquire, Session: own.Session, Seq: seq, Mark: seq, Specs: wants,
		}); err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %v, %v; want StatusOK", r, err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.sessions[own.Session]
	b.lose(s, slices.Collect(maps.Keys(s.holds)))
	if len(s.holds) > 0 {
		t.Errorf("%d locks are held whose keys are lost", len(s.holds))
	}
	for seq := 1; seq < 3*fsm.SweepMax; seq++ {
		require.Empty(t, b.machine.State.Users(fmt.Sprint(seq)), "the state machine has a lock whose key is lost")
	}
}

// The servers are down for longer than the local lease. One server's key proves the hold for as
// long as it exists. A quorum's keys do so only until the first could have expired.
//
//fault:redlock-revives-broken-hold
func TestGrantAfterAnOutage(t *testing.T) {
	const ttl = 4 * time.Second
	for name, c := range map[string]struct {
		servers       int
		outage        time.Duration
		hasKey, valid bool
	}{
		"the key is kept":         {1, 2 * ttl, true, true},
		"the key is lost":         {1, ttl, false, false},
		"Redlock, a short outage": {3, ttl * 95 / 100, true, true},
		"Redlock, a long outage":  {3, 2 * ttl, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // go-redis's dialers outlive their client
				var all masters
				returns := time.Now().Add(c.outage)
				for i := range c.servers {
					all = append(all, newScripted(t, func(script *redis.Script, _, _ []any) any {
						switch {
						case script == all[i].acquiring:
							return []any{int64(0), int64(1)}
						case time.Now().Before(returns):
							return replyError("LOADING")
						case script == all[i].renewing && !c.hasKey:
							return []any{int64(1)}
						}
						return []any{}
					}))
				}
				b := backendOf(all)
				defer b.Close()
				client, err := sessiontest.NewClient(lockapi.Options{TTL: ttl, Logger: slog.New(slog.DiscardHandler)}, b, b.now)
				require.NoError(t, err)
				defer client.Close(t.Context())
				g, err := client.Mutex("x").TryAcquire(t.Context())
				require.NoError(t, err)
				<-g.Done()
				time.Sleep(time.Until(returns) + ttl/2)
				require.Equal(t, c.valid, g.Valid())
				require.Equal(t, c.valid, g.Release(t.Context()) == nil)
			})
		})
	}
}

// A grant loses one of its two keys. The other name stays locked until the local lease has ended,
// even if its owner has reentered it and releases that grant.
//
//fault:redis-frees-lost-hold
func TestKeysOutlastALoss(t *testing.T) {
	for _, reentered := range []bool{false, true} {
		t.Run(fmt.Sprint("reentered=", reentered), func(t *testing.T) {
			t.Parallel()
			var server *server
			freed := make(chan time.Time, 10)
			server = newScripted(t, func(script *redis.Script, keys, arguments []any) any {
				switch script {
				case server.acquiring:
					return []any{int64(0), int64(1), int64(2)}
				case server.renewing:
					if i := slices.Index(keys, "lost"); i >= 0 {
						return []any{int64(i + 1)}
					}
				case server.releasing:
					if i := slices.Index(keys, "x"); i >= 0 {
						freed <- time.Now().Add(time.Duration(arguments[len(keys)/2+i].(int64)) * time.Millisecond)
					}
				}
				return []any{}
			})
			b := backendOf(masters{server})
			defer b.Close()
			c, err := lockapi.New(b, lockapi.Options{TTL: 2 * time.Second})
			require.NoError(t, err)
			defer c.Close(t.Context())
			both := storetest.Hold(t, c.All(lockapi.Exclusive("x"), lockapi.Exclusive("lost")).WithReentrantOwner("o"))
			var again *lockapi.Grant
			if reentered {
				again = storetest.Hold(t, c.Mutex("x").WithReentrantOwner("o"))
			}
			promised := storetest.LastPromise(t, both)
			if reentered {
				_ = again.Release(t.Context()) // on a busy host, it might have expired
			}
			require.Greater(t, <-freed, promised, "the name is free before ValidUntil")
		})
	}
}
