//go:build external

package redis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// eachRefusal runs a test for each way in which a server can fail a script halfway. The URL is of a
// user whom the refusal affects.
func eachRefusal(t *testing.T, test func(t *testing.T, s *server, url string, refuse func())) {
	refusals := map[string][]any{
		"memory":  {"CONFIG", "SET", "maxmemory", "1"},
		"counter": {"SET", "lockd:token", "not a number"},
	}
	for _, command := range []string{"set", "hset", "hdel", "del", "pexpire", "publish"} {
		refusals[command] = []any{"ACL", "SETUSER", "app", "-" + command}
	}
	for name, refusal := range refusals {
		t.Run(name, func(t *testing.T) {
			s := startServer(t)
			err := s.client.Do(t.Context(), "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all").Err()
			require.NoError(t, err)
			test(t, s, "redis://app:secret@"+s.address, func() {
				require.NoError(t, s.client.Do(t.Context(), refusal...).Err())
			})
		})
	}
}

// A request finds a lock free, and hands it to a waiter. Wherever that script fails, it has
// published no handoff without a key, and set no key with a token that the counter lacks.
func TestFailedHandoff(t *testing.T) {
	eachRefusal(t, func(t *testing.T, s *server, url string, refuse func()) {
		ctx, id := storetest.Context(t), addIdleWaiter(t, s)
		messages := s.client.Subscribe(ctx, handoffChannel(id))
		defer messages.Close()
		_, err := messages.Receive(ctx)
		require.NoError(t, err)
		b := storetest.Open(t, url)
		session := openSession(t, b)
		refuse()
		_, _ = b.Do(ctx, acquireX(session)) // refused or failed
		require.NoError(t, s.client.Publish(ctx, handoffChannel(id), "end").Err())
		first, err := messages.ReceiveMessage(ctx)
		require.NoError(t, err)
		value, counter := s.client.Get(ctx, "x").Val(), s.client.Get(ctx, "lockd:token").Val()
		if first.Payload != "end" && first.Payload != "x\x00"+value || value != "" && value != id+counter {
			t.Errorf("the first message is %q, the key %q, and the counter %q", first.Payload, value, counter)
		}
	})
}

// Wherever the release of a lock with a MinHold fails, the name stays locked.
func TestFailedReleaseKeepsMinHold(t *testing.T) {
	t.Parallel()
	for _, spec := range []api.LockSpec{backend.Exclusive("x"), backend.Shared("x")} {
		eachRefusal(t, func(t *testing.T, s *server, url string, refuse func()) {
			ctx, b := storetest.Context(t), storetest.Open(t, url)
			c := acquireX(openSession(t, b))
			c.Specs[0], c.MinHold = spec, api.Hour
			r, err := b.Do(ctx, c)
			require.NoError(t, err)
			refuse()
			require.NoError(t, s.client.ConfigResetStat(ctx).Err())
			go func() { // a release that fails is retried until the backend is closed
				_, _ = b.Do(ctx, api.Command{Op: api.OpRelease, Session: c.Session, Seq: 2, Mark: 2, Grant: r.Grant})
			}()
			kit.WaitFor(t, "the script has run", func() bool {
				return strings.Contains(s.client.Info(ctx, "commandstats").Val(), "cmdstat_exists:")
			})
			v, err := storetest.Open(t, s.url()).Inspect(ctx, backend.Query{Name: "x"})
			require.NoError(t, err)
			require.NotEmpty(t, v.Locks[0].Holders, "the name is free")
		})
	}
}

// A full server renews and releases locks, even if a MinHold needs another key, or a shared key
// already outlasts the renewal.
func TestFullServer(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{TTL: 5 * time.Second})
	kept := storetest.Hold(t, u.All(lockapi.Shared("y")))
	storetest.Hold(t, storetest.User(t, s.url(), lockapi.Options{TTL: time.Hour}).All(lockapi.Shared("y")))
	g := storetest.Hold(t, u.Mutex("x").WithMinHold(time.Hour))
	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory", "1").Err())
	require.NoError(t, g.Release(ctx))
	renewed(t, 5*time.Second, kept)
}

func openSession(t *testing.T, b backend.Backend) api.SessionID {
	t.Helper()
	r, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	return r.Session
}

func acquireX(session api.SessionID) api.Command {
	return api.Command{
		Op: api.OpAcquire, Session: session, Seq: 1, Mark: 1, Owner: "o", Specs: []api.LockSpec{backend.Exclusive("x")},
	}
}
