//go:build root

package system

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// A counter is an unprotected number in a file: concurrent increments lose updates.
type counter struct {
	file string
	done atomic.Int64 // increments
}

func newCounter(t *testing.T) *counter {
	c := &counter{file: filepath.Join(t.TempDir(), "n")}
	writeFile(t, c.file, "0")
	return c
}

func (c *counter) increment() error {
	text, err := os.ReadFile(c.file)
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(string(text))
	if err != nil {
		return fmt.Errorf("concurrent write: %w", err)
	}
	c.done.Add(1)
	return os.WriteFile(c.file, []byte(strconv.Itoa(n+1)), 0o600)
}

// startGuarded starts a cluster that guards names with the prefix "lock:", and waits until it does.
func startGuarded(t *testing.T, server *redistest.Server, flags ...string) *cluster {
	t.Helper()
	c := startCluster(t, append(flags, "--mirror", server.URL(), "--guard", "lock:")...)
	kit.WaitFor(t, "names are guarded", func() bool { return c.leader().logged("mirroring locks to Redis") > 0 })
	return c
}

// A redisLock locks like a program that is unaware of lockd.
type redisLock struct {
	client *redis.Client
	key    string
	value  string
}

// deleteOwn deletes a key if it has the value.
const deleteOwn = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0`

func (l *redisLock) lock(ctx context.Context) error {
	for ctx.Err() == nil {
		set, err := l.client.SetNX(ctx, l.key, l.value, 30*time.Second).Result()
		if err == nil && set {
			return nil
		}
		if err != nil { // it might have been set
			l.unlock(ctx)
		}
		time.Sleep(rand.N(20 * time.Millisecond))
	}
	return ctx.Err()
}

func (l *redisLock) unlock(ctx context.Context) {
	for ctx.Err() == nil && l.client.Eval(ctx, deleteOwn, []string{l.key}, l.value).Err() != nil {
		time.Sleep(rand.N(20 * time.Millisecond))
	}
}

// Eight programs still lock in Redis and eight already lock in lockd. They increment one counter
// while Redis restarts and leaders are killed. No increment is lost.
func TestMigration(t *testing.T) {
	t.Parallel()
	const of = 8
	each := kit.Size(125, 40)
	total := 2 * of * each
	server := redistest.Start(t, true)
	c := startGuarded(t, server)
	ctx, cancel := context.WithTimeout(context.Background(), 5*waitTimeout)
	defer cancel()
	number := newCounter(t)
	var old, moved atomic.Int64
	began := time.Now()
	var all sync.WaitGroup
	for i := range of {
		all.Go(func() {
			l := &redisLock{client: server.Client, key: "lock:n", value: fmt.Sprint("program ", i)}
			for range each {
				if err := l.lock(ctx); err != nil {
					t.Error(err)
					return
				}
				if err := number.increment(); err != nil {
					t.Error(err)
					return
				}
				old.Add(1)
				l.unlock(ctx)
			}
		})
		client := c.client(t, lockapi.Options{})
		all.Go(func() {
			lock := client.Mutex("lock:n")
			for range each {
				grant, err := lock.Acquire(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				if err := number.increment(); err != nil {
					t.Error(err)
					return
				}
				moved.Add(1)
				assert.NoError(t, grant.Release(ctx))
			}
			assert.NoError(t, client.Close(ctx))
		})
	}
	reached := func(share int64) {
		kit.WaitFor(t, "progress", func() bool { return number.done.Load() >= int64(total)*share/8 || t.Failed() })
		t.Logf("after %v: %d increments, %d by Redis clients, %d by lockd clients",
			time.Since(began).Round(time.Millisecond), number.done.Load(), old.Load(), moved.Load())
	}
	reached(1)
	server.Kill()
	server.Restart()
	reached(3)
	leader := c.leader()
	leader.Kill()
	reached(5)
	leader.boot()
	server.Kill()
	c.leader().Kill()
	server.Restart()
	all.Wait()
	reached(8)
	wantNumber(t, number.file, total)
}

// The next leader keeps renewing a held lock's key, beyond the key's original TTL.
func TestGuardedLockOutlivesItsLeader(t *testing.T) {
	t.Parallel() // it mostly waits
	const hold = 10 * time.Second
	server := redistest.Start(t, false)
	c := startGuarded(t, server, "--guard-hold", hold.String())
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	grant, err := c.client(t, lockapi.Options{}).Mutex("lock:a").Acquire(ctx)
	require.NoError(t, err)
	key := server.Client.Get(ctx, "lock:a").Val()
	c.leader().Kill()
	for began := time.Now(); time.Since(began) < 2*hold; time.Sleep(50 * time.Millisecond) {
		if now := server.Client.Get(ctx, "lock:a").Val(); now != key {
			t.Fatalf("after %v: the key was %q and is %q; the grant ended because of: %v",
				time.Since(began), key, now, grant.Err())
		}
		if !grant.Valid() {
			t.Fatalf("after %v: the grant ended because of: %v", time.Since(began), grant.Err())
		}
	}
	assert.NoError(t, grant.Release(ctx))
	kit.WaitFor(t, "the key is deleted", func() bool { return server.Client.Exists(ctx, "lock:a").Val() == 0 })
}

// TestRedisForgets measures how long a held lock's key is missing after Redis restarts without
// persistence. A Redis client could take the lock during that time.
func TestRedisForgets(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, false)
	c := startGuarded(t, server)
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	grant, err := c.client(t, lockapi.Options{}).Mutex("lock:a").Acquire(ctx)
	require.NoError(t, err)
	var missing []time.Duration
	for range kit.Size(10, 3) {
		server.Kill()
		server.Restart()
		answers := time.Now()
		kit.WaitFor(t, "the key is set again", func() bool { return server.Client.Exists(ctx, "lock:a").Val() == 1 })
		missing = append(missing, time.Since(answers))
	}
	slices.Sort(missing)
	t.Logf("the key was missing for %v, at most %v", missing[len(missing)/2], missing[len(missing)-1])
	if !grant.Valid() {
		t.Error("the lock was lost, although no other client had its key")
	}
}

// Redis is unresponsive for longer than guarded locks may be held. Guarded locks are lost, other
// locks keep working, and guarded locks are available again afterwards.
func TestRedisIsPaused(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, false)
	c := startGuarded(t, server, "--guard-hold", "5s")
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	client := c.client(t, lockapi.Options{})
	guarded, err := client.Mutex("lock:a").Acquire(ctx)
	require.NoError(t, err)
	server.Pause()
	defer server.Continue()
	cycles := 0
	for guarded.Valid() {
		grant, err := client.Mutex("other").Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, grant.Release(ctx))
		cycles++
		pace()
	}
	t.Logf("%d locks were acquired and released meanwhile", cycles)
	_, err = client.Mutex("lock:b").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrUnavailable, "an attempt to get a guarded lock")
	for _, wait := range []string{"0", "2s"} {
		c.run("--wait", wait, "lock:b", "--", "true").assertExit(t, 69)
	}
	server.Continue()
	again, err := client.Mutex("lock:a").Acquire(ctx)
	require.NoError(t, err)
	assert.NoError(t, again.Release(ctx))
}
