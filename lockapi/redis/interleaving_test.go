//go:build external

package redis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

var longTTL = lockapi.Options{TTL: time.Minute}

func redlockAt(addresses ...string) string {
	return "redis://" + strings.Join(addresses, ",") + "?mode=redlock"
}

// An acquire that Redis denies leaves nothing behind for later ones to wait for.
func TestAfterDeniedAcquire(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "on", ">secret", "~x", "~lockd:*", "&*", "+@all").Err())
	u := storetest.User(t, "redis://app:secret@"+s.address, longTTL)
	for range 2 {
		if _, err := u.Mutex("denied").TryAcquire(ctx); err == nil || !strings.Contains(err.Error(), "NOPERM") {
			t.Fatalf("got %v, want NOPERM", err)
		}
	}
	s.client.Set(ctx, "x", "theirs", 0)
	waiting := storetest.Queue(t, u.Mutex("x"))
	waiting.Cancel()
	_, err := waiting.Result()
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a canceled wait")
}

// The keys of Redlock's first round expire before its second, and another holder comes and goes.
func TestRedlockRoundsFarApart(t *testing.T) {
	t.Parallel()
	all, ctx := startServers(t, 3), storetest.Context(t)
	var lag storetest.Lag
	var addresses []string
	for _, s := range all {
		addresses = append(addresses, lag.Proxy(t, s.address))
	}
	far := storetest.User(t, redlockAt(addresses...), lockapi.Options{TTL: time.Second})
	_ = storetest.Hold(t, far.Mutex("x")).Release(ctx) // connects, and loads the scripts
	lag.Set(2 * time.Second)
	slow := far.Mutex("x").AcquireAsync(ctx)
	time.Sleep(1500 * time.Millisecond)
	lag.Set(0)
	between := storetest.User(t, urlOf(all), longTTL).Mutex("x").AcquireAsync(ctx)
	select {
	case <-between.Done():
	case <-slow.Done(): // a busy host has reversed the order
		between, slow = slow, between
	}
	first := storetest.Granted(t, between)
	_ = first.Release(ctx)
	if second := storetest.Granted(t, slow); second.Token <= first.Token {
		t.Errorf("token %v follows %v", second.Token, first.Token)
	}
}

// A hold is on two of three servers, one of which is a little slower than the others.
func TestRedlockWaitsForDecidingServer(t *testing.T) {
	t.Parallel()
	all, ctx := startServers(t, 3), storetest.Context(t)
	const ttl = 10 * time.Second
	var lag storetest.Lag
	u := storetest.User(t, redlockAt(all[0].address, lag.Proxy(t, all[1].address), all[2].address),
		lockapi.Options{TTL: ttl})
	all[2].client.Set(ctx, "x", "a contender's", 0)
	g := storetest.Hold(t, u.Mutex("x"))
	lag.Set(100 * time.Millisecond)
	renewed(t, ttl, g)
	assert.NoError(t, g.Err())
}

// An owner's second waiter reenters its hold, although another owner waits in between.
func TestWaiterReenters(t *testing.T) {
	s := startServer(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	u := storetest.User(t, s.url(), longTTL)
	first := storetest.Queue(t, u.Mutex("x").WithReentrantOwner("worker"))
	storetest.Queue(t, u.Mutex("x"))
	second := storetest.Queue(t, u.Mutex("x").WithReentrantOwner("worker"))
	require.NoError(t, held.Release(t.Context()))
	storetest.Granted(t, first)
	storetest.Granted(t, second)
}

// A key vanishes without a message, as when it expires. The name's first waiter also needs another
// name, so its polls do not help the second.
func TestWaiterBehindBlockedWaiter(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), longTTL)
	s.client.MSet(ctx, "x", "theirs", "y", "theirs")
	storetest.Queue(t, u.All(lockapi.Shared("x"), lockapi.Shared("y")))
	reader := storetest.Queue(t, u.All(lockapi.Shared("x")))
	time.Sleep(300 * time.Millisecond) // its first attempts fail
	s.client.Del(ctx, "x")
	storetest.Granted(t, reader)
}

// A denied acquire does not block the names in it that are allowed.
func TestRedlockAfterDeniedAcquire(t *testing.T) {
	all, ctx := startServers(t, 3), storetest.Context(t)
	for _, s := range all {
		require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "default", "resetkeys", "~x", "~lockd:*").Err())
	}
	u := storetest.User(t, urlOf(all), longTTL)
	_, err := u.All(lockapi.Exclusive("x"), lockapi.Exclusive("denied")).TryAcquire(ctx)
	if err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Fatalf("got %v, want NOPERM", err)
	}
	storetest.Hold(t, u.Mutex("x"))
}

func TestRandomAcquires(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	storetest.RandomAcquires(t, func(l *storetest.Lag) string { return "redis://" + l.Proxy(t, s.address) })
}

// A key is lost, another holder comes and goes, and a delayed duplicate of the first request sets
// the key again. It has the same id, but the grant's token is stale.
func TestKeyIsRecreated(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	g := storetest.Hold(t, storetest.User(t, s.url(), lockapi.Options{TTL: 5 * time.Second}).Mutex("x"))
	value := s.client.Get(ctx, "x").Val()
	s.client.Del(ctx, "x")
	require.NoError(t, storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x")).Release(ctx))
	id := value[:strings.LastIndexByte(value, ':')+1]
	require.NoError(t, s.client.Eval(ctx, redis.AcquireScript, []string{"x", "lockd:queue:x", "lockd:token"},
		id, 60000, 0, id, 3000, 0, -1, 1, "", "lockd:released:", "", 0).Err())
	storetest.AwaitLost(t, g)
}

// Two readers reach different quorums, whose highest counters are equal. The faster one might be
// gone by the time that the slower one confirms its token.
func TestRedlockReadersGetDistinctTokens(t *testing.T) {
	t.Parallel()
	for _, releases := range []bool{false, true} {
		all, ctx := startServers(t, 3), storetest.Context(t)
		var lag storetest.Lag
		unreachable := "127.0.0.1:" + freePort(t)
		far := storetest.User(t, redlockAt(lag.Proxy(t, all[0].address), all[1].address, unreachable), longTTL)
		near := storetest.User(t, redlockAt(unreachable, all[1].address, all[2].address), longTTL)
		for _, u := range []*lockapi.Client{far, near} { // connects, and loads the scripts
			require.NoError(t, storetest.Hold(t, u.Mutex("z")).Release(ctx))
		}
		ahead := tokenAhead()
		all[0].client.Set(ctx, "lockd:token", ahead, 0)
		all[2].client.Set(ctx, "lockd:token", ahead, 0)
		lag.Set(2 * time.Second)
		slow := far.All(lockapi.Shared("x")).AcquireAsync(ctx)
		time.Sleep(200 * time.Millisecond)
		lag.Set(0)
		first := storetest.Hold(t, near.All(lockapi.Shared("x")))
		if releases {
			require.NoError(t, first.Release(ctx))
		}
		if storetest.Granted(t, slow).Token == first.Token {
			t.Errorf("the first reader releases: %t: both have token %v; want distinct ones", releases, first.Token)
		}
	}
}

// A reentry with a short MinHold restores a lost key, which must last as long as the others.
func TestRedlockRestoresDuringMinHold(t *testing.T) {
	all, ctx := startServers(t, 3), storetest.Context(t)
	m := storetest.User(t, urlOf(all), lockapi.Options{TTL: time.Hour}).Mutex("x").WithReentrantOwner("worker")
	all[0].stop() // so that the other two get the key, however slow they are
	storetest.Hold(t, m)
	all[0].start()
	kit.WaitFor(t, "the key is restored", func() bool {
		storetest.Hold(t, m.WithMinHold(time.Minute))
		return all[0].client.Exists(ctx, "x").Val() == 1
	})
	if left := all[0].client.PTTL(ctx, "x").Val(); left <= time.Minute {
		t.Errorf("the restored key expires in %v", left)
	}
}
