package resp

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// cachingClient returns a native client that has cached these locks.
func cachingClient(t *testing.T, b backend.Backend, names ...string) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	for _, name := range names {
		g, err := c.Mutex(name).WithCache(time.Hour).TryAcquire(t.Context())
		require.NoError(t, err)
		require.NoError(t, g.Release(t.Context()))
	}
	return c
}

// cacheAndDie leaves these locks cached by a session that never responds.
func cacheAndDie(t *testing.T, b backend.Backend, names ...string) {
	t.Helper()
	opened, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	for i, name := range names {
		r, err := b.Do(t.Context(), api.Command{
			Op: api.OpAcquire, Session: opened.Session, Seq: api.Seq(i + 1), Owner: "dead",
			Specs: []api.LockSpec{backend.Exclusive(name)}, Cache: api.BlockMin,
		})
		if err != nil || r.BlockSize() == 0 {
			t.Fatalf("got %v, %v; want a cached grant", r, err)
		}
	}
}

// withCaching runs a test in virtual time, with the server's backend.
func withCaching(t *testing.T, test func(t *testing.T, b backend.Backend, connect func() *testClient)) {
	var b backend.Backend
	inBubbleOver(t, func() backend.Backend { b = mem.New(); return b }, options{},
		func(t *testing.T, connect func() *testClient) { test(t, b, connect) })
}

const setIfAbsent = `EVAL "if redis.call('exists', 'x') == 0 then return redis.call('set', 'x', 'v') end" 0`

func TestCachedLockIsAKeyOnlyWhileInUse(t *testing.T) {
	for _, test := range []struct{ lines, unused, used, afterwards string }{
		{"SET x v NX PX 1000", "+OK", "null", `"v"`},
		{setIfAbsent, "+OK", "null", `"v"`},
		{"WATCH x;MULTI;SET x v;EXEC", "*[+OK]", "null array", `"v"`},
		{"MSETNX x v y w", ":1", ":0", `"v"`},
		{"EXISTS x y", ":0", ":1", "null"},
		{"SET x v XX", "null", "-LOCKD", "null"},
	} {
		withCaching(t, func(t *testing.T, b backend.Backend, connect func() *testClient) {
			c := connect()
			run := func(want string) {
				got := ""
				for line := range strings.SplitSeq(test.lines, ";") {
					got = c.ask(line)
				}
				if !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s, want %s", test.lines, got, want)
				}
			}
			x := cachingClient(t, b, "x", "y").Mutex("x").WithCache(time.Hour)
			g, err := x.TryAcquire(t.Context())
			require.NoError(t, err)
			run(test.used)
			if !g.Valid() {
				t.Errorf("%s ends a hold", test.lines)
			}
			require.NoError(t, g.Release(t.Context()))
			cachingClient(t, b, "x", "y")
			run(test.unused)
			c.want("GET x", test.afterwards)
		})
	}
}

// The wait for a dead holder delays neither other keys nor other clients' turn in the key's queue.
func TestCachedLockOfDeadHolder(t *testing.T) {
	withCaching(t, func(t *testing.T, b backend.Backend, connect func() *testClient) {
		cacheAndDie(t, b, "x", "y", "z")
		one, two, three, other := connect(), connect(), connect(), connect()
		began := time.Now()
		var all sync.WaitGroup
		all.Go(func() {
			one.send("SET x first NX\r\nSET free v\r\nGET x\r\n")
			one.wantReplies("+OK", "+OK", `"first"`)
		})
		synctest.Wait()
		all.Go(func() { two.want("SET x second NX", "null") })
		all.Go(func() { three.want("EXISTS y z", ":0") })
		other.want("GET free", `"v"`)
		require.Zero(t, time.Since(began), "another key has waited")
		all.Wait()
		require.Less(t, time.Since(began), 2*time.Duration(api.RecallTimeout), "the keys were recalled in turn")
	})
}

// A command that claims a lock and then does not set it leaves it free, and so does one whose
// client disconnects.
func TestClaimIsReleased(t *testing.T) {
	withCaching(t, func(t *testing.T, b backend.Backend, connect func() *testClient) {
		cacheAndDie(t, b, "x", "y")
		c, gone, other := connect(), connect(), connect()
		gone.send("SET y v NX\r\n")
		var all sync.WaitGroup
		all.Go(func() { c.want("MSETNX x v taken v", ":0") })
		synctest.Wait()
		require.NoError(t, gone.Close())
		other.want("SET taken v", "+OK")
		all.Wait()
		other.want("EXISTS x y", ":0")
	})
}

// A client that reacquires a lock as soon as it has been recalled must wait for its turn.
func TestCachingClientDoesNotOvertake(t *testing.T) {
	withCaching(t, func(t *testing.T, b backend.Backend, connect func() *testClient) {
		cacheAndDie(t, b, "x")
		c := connect()
		var all sync.WaitGroup
		all.Go(func() { c.want("SET x v NX", "+OK") })
		synctest.Wait()
		next := cachingClient(t, b).Mutex("x").WithCache(time.Hour).AcquireAsync(t.Context())
		all.Wait()
		c.want("DEL x", ":1")
		_, err := next.Result()
		require.NoError(t, err)
	})
}

func TestReaderDoesNotRecall(t *testing.T) {
	b := newBackend(t)
	authorizer := accesstest.Open(t, "identities: [{name: r, auth-tokens: ["+access.HashAuthToken("r")+
		"], rules: [{prefix: '', rights: [read]}]}]\n")
	_, address := serveWith(t, b, service.Options{Authorizer: authorizer}, options{})
	cacheAndDie(t, b, "x")
	c := dial(t, address)
	c.ask("AUTH r")
	c.want("EXISTS x", ":1")
	c.want("SET x v NX", "null")
	v, err := b.Inspect(t.Context(), backend.Query{Name: "x"})
	if err != nil || v.Locks[0].Holders[0].Recalled {
		t.Errorf("got %+v, %v; want no recall", v, err)
	}
}
