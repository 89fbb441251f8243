//go:build external

package mirror

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/transport/serving"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// waitTimeout bounds every wait, generously.
const waitTimeout = kit.WaitTimeout

// A world is a cluster of one node with a mirror, and a Redis server.
type world struct {
	t      *testing.T
	ctx    context.Context
	redis  *redistest.Server
	node   *recorder
	mirror *Mirror
	client *lockapi.Client
}

// A recorder is a node that records the mirror's commands.
type recorder struct {
	serving.Node
	busy      atomic.Bool // an etcd client is waiting for a name that is to be guarded
	reads     atomic.Int64
	mu        sync.Mutex
	confirmed []api.Command
}

func (r *recorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpConfirm {
		r.mu.Lock()
		r.confirmed = append(r.confirmed, c)
		r.mu.Unlock()
	}
	if c.Op == api.OpRead {
		r.reads.Add(1)
	}
	if c.Op == api.OpGuard && r.busy.Load() {
		return api.Result{Status: api.StatusBusy}, nil
	}
	return r.Node.Do(ctx, c)
}

func newWorld(t *testing.T) *world {
	t.Helper()
	return newWorldHolding(t, 10*time.Second) // a busy host may stall for seconds
}

func newWorldHolding(t *testing.T, hold time.Duration) *world {
	t.Helper()
	r := redistest.Start(t, false)
	return newWorldAt(t, hold, r, r.URL())
}

// newWorldAt returns a world whose mirror reaches r through url.
func newWorldAt(t *testing.T, hold time.Duration, r *redistest.Server, url string) *world {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	t.Cleanup(cancel)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	w := &world{t: t, ctx: ctx, redis: r}
	node, err := cluster.Open(cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, Logger: log,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = node.Abort() })
	w.node = &recorder{Node: node.Serving()}
	require.NoError(t, node.WaitHealthy(ctx))
	w.mirror, err = Start(w.node, Options{
		URL: url, Publish: []string{"shown/"}, Guard: []string{"lock:"}, Hold: hold, Logger: log,
		Follow: func() (Changes, error) { return node.Serving().Follow(0) },
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, w.mirror.Close())
	})
	kit.WaitFor(t, "the mirror works", func() bool { return w.mirror.guard.Load() != nil })
	w.client = w.newClient()
	return w
}

func (w *world) newClient() *lockapi.Client { return w.newClientWith(lockapi.Options{}) }

func (w *world) newClientWith(o lockapi.Options) *lockapi.Client {
	w.t.Helper()
	client, err := lockapi.New(w.node, o)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = client.Close(context.Background()) })
	return client
}

func (w *world) acquire(name string) *lockapi.Grant {
	w.t.Helper()
	grant, err := w.client.Mutex(name).Acquire(w.ctx)
	if err != nil {
		w.t.Fatalf("%s: got %v; want no error", name, err)
	}
	return grant
}

// acquireLater starts an acquire and returns a function that waits for the grant.
func (w *world) acquireLater(name string) (wait func() *lockapi.Grant) {
	type result struct {
		grant *lockapi.Grant
		err   error
	}
	done := make(chan result, 1)
	go func() {
		grant, err := w.client.Mutex(name).Acquire(w.ctx)
		done <- result{grant, err}
	}()
	return func() *lockapi.Grant {
		w.t.Helper()
		r := <-done
		if r.err != nil {
			w.t.Fatalf("%s: got %v; want no error", name, r.err)
		}
		return r.grant
	}
}

func (w *world) release(grant *lockapi.Grant) {
	w.t.Helper()
	if err := grant.Release(w.ctx); err != nil {
		w.t.Errorf("release %s: %v", grant.Name, err)
	}
}

// value returns a key's value, or "".
func (w *world) value(key string) string {
	w.t.Helper()
	value, err := w.redis.Client.Get(w.ctx, key).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		w.t.Fatalf("%s: got %v; want a value or none", key, err)
	}
	return value
}

// setNX locks like a Redis client.
func (w *world) setNX(key string) bool {
	w.t.Helper()
	set, err := w.redis.Client.SetNX(w.ctx, key, "theirs", time.Hour).Result()
	if err != nil {
		w.t.Fatalf("%s: got %v; want no error", key, err)
	}
	return set
}

// delayWrites makes Redis stall writes until writeAgain.
func (w *world) delayWrites() {
	w.t.Helper()
	require.NoError(w.t, w.redis.Client.Do(w.ctx, "CLIENT", "PAUSE", (2*waitTimeout).Milliseconds(), "WRITE").Err())
}

func (w *world) writeAgain() {
	w.t.Helper()
	require.NoError(w.t, w.redis.Client.Do(w.ctx, "CLIENT", "UNPAUSE").Err())
}
