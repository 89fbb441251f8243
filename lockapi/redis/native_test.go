//go:build external

package redis_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// The backend and a client that locks with SET NX exclude each other, in both directions.
func TestNativeClients(t *testing.T) {
	s := startServer(t)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{}), storetest.Context(t)
	set := func(want bool) {
		t.Helper()
		if got, err := s.client.SetNX(ctx, "x", "theirs", time.Hour).Result(); got != want || err != nil {
			t.Fatalf("SET NX: %v, %v; want %v", got, err, want)
		}
	}
	set(true)
	_, err := u.Mutex("x").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "lockd, while SET NX holds")
	v, err := u.Inspect(ctx, "x")
	if err != nil || len(v.Holders) != 1 || v.Holders[0].Owner != "theirs" || v.Holders[0].Expires < 50*time.Minute {
		t.Errorf("shown as %+v, %v", v, err)
	}
	waiting := u.Mutex("x").AcquireAsync(ctx)
	if place, err := waiting.Position(ctx); place != 1 || err != nil {
		t.Errorf("place %d, %v", place, err)
	}
	assert.Equal(t, "theirs", s.client.Get(ctx, "x").Val(), "the key, while lockd waits")
	s.client.Del(ctx, "x") // without a message
	g, err := waiting.Result()
	require.NoError(t, err)
	set(false)
	assert.NoError(t, g.Release(ctx))
	set(true)
}

// Under contention, clients of the backend and clients that lock with SET NX never hold a key at
// the same time, even while it is handed from one waiter to the next. The URL has a prefix.
func TestNativeClientsUnderContention(t *testing.T) {
	const (
		clientsOfEachKind, rounds = 3, 30
		deleteOwn                 = `return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0`
	)
	s, ctx := startServer(t), storetest.Context(t)
	var holders atomic.Int32
	work := func() {
		assert.EqualValues(t, 1, holders.Add(1), "holders")
		time.Sleep(time.Millisecond)
		holders.Add(-1)
	}
	var all sync.WaitGroup
	for i := range clientsOfEachKind {
		lock := storetest.User(t, s.url()+"/0?prefix=locks:&durable=true", lockapi.Options{TTL: time.Minute}).Mutex("x")
		all.Go(func() {
			for range rounds {
				assert.NoError(t, lock.Do(ctx, func(context.Context, lockapi.Token) error { work(); return nil }))
				time.Sleep(rand.N(10 * time.Millisecond)) // otherwise the queue never leaves the key free
			}
		})
		all.Go(func() {
			for done := 0; done < rounds; time.Sleep(rand.N(5 * time.Millisecond)) {
				set, err := s.client.SetNX(ctx, "locks:x", i, time.Minute).Result()
				if !assert.NoError(t, err) {
					return
				}
				if set {
					work()
					deleted, err := s.client.Eval(ctx, deleteOwn, []string{"locks:x"}, i).Int()
					assert.NoError(t, err)
					assert.Equal(t, 1, deleted, "the key was replaced while SET NX held it")
					done++
				}
			}
		})
	}
	all.Wait()
}

// A key of another type counts as another library's lock.
func TestKeysOfOtherTypes(t *testing.T) {
	s := startServer(t)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{}), storetest.Context(t)
	s.client.HSet(ctx, "x", "owner", 1)
	_, err := u.Mutex("x").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "the key is a hash")
	v, err := u.Inspect(ctx, "x")
	if err != nil || len(v.Holders) != 1 {
		t.Errorf("shown as %+v, %v", v, err)
	}
}

// A release does not touch a key that now belongs to another client.
func TestReleaseOfALostKey(t *testing.T) {
	s := startServer(t)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{TTL: time.Minute}), storetest.Context(t)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	s.client.Set(ctx, "x", "theirs", 0)
	assert.ErrorIs(t, g.Release(ctx), lockapi.ErrLost)
	if value := s.client.Get(ctx, "x").Val(); value != "theirs" {
		t.Errorf("after the release the key is %q", value)
	}
}

// When a client is closed, its locks are free.
func TestCloseReleases(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	for range 20 {
		c, err := lockapi.New(storetest.Open(t, s.url()), lockapi.Options{})
		require.NoError(t, err)
		if _, err := c.Mutex("x").Acquire(ctx); err != nil {
			t.Fatal(err)
		}
		require.NoError(t, c.Close(ctx))
		if n := s.client.Exists(ctx, "x").Val(); n != 0 {
			t.Fatal("the lock is still held")
		}
	}
}

// The URL's prefix applies to all keys.
func TestPrefix(t *testing.T) {
	s := startNewServer(t)
	ctx := storetest.Context(t)
	c, err := lockapi.Open(ctx, "redis://"+s.address+"/0?prefix=locks:&durable=true", lockapi.Options{})
	require.NoError(t, err)
	_, err = c.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	keys := s.client.Keys(ctx, "*").Val()
	for _, key := range keys {
		if !strings.HasPrefix(key, "locks:") {
			t.Errorf("the key %q has no prefix", key)
		}
	}
	v, err := storetest.List(ctx, c, "")
	if err != nil || len(v) != 1 || v[0].Name != "x" || len(keys) > 3 { // the counter is new
		t.Errorf("%+v, %v; keys %q", v, err, keys)
	}
	assert.NoError(t, c.Close(ctx))
}

func TestURL(t *testing.T) {
	for _, bad := range []string{
		"redis://x/notadatabase", "redis://x/0?nonsense=1", "redis://x,y,z", "redis://x?mode=nonsense", "redis://x?prefix={",
		"rediss://x?ca=/missing", "redis://x?ephemeral=maybe", "redis://x?ephemeral=true&ephemeral=false",
		// These would have no effect.
		"redis://x?prefix=a&prefix=b", "redis://x?prefix=a;pool_size=1", "redis://x?prefix=a#b", "rediss://x?ca=",
		"redis://x/1?mode=cluster", "redis://x?mode=cluster&read_only=true", "redis://x?mode=cluster&addr=y:1",
		"redis://x?mode=sentinel&master_name=m&password=p", "redis://x/1?db=2", "redis:x:1",
		"redis://x,y?mode=redlock", "redis://x,y,x?mode=redlock", "redis://x?mode=sentinel", "redis://x?pool_size=9999999999",
	} {
		if _, err := lockapi.Open(t.Context(), bad, lockapi.Options{}); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: got %v; want ErrInvalid", bad, err)
		}
	}
	_, err := lockapi.Open(t.Context(), "redis://x?ca=ca.pem", lockapi.Options{})
	if err == nil || !strings.Contains(err.Error(), "rediss://") {
		t.Errorf("a CA without TLS: %v", err)
	}
}
