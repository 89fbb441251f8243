//go:build external

package mirror

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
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
	node   serving.Node
	mirror *Mirror
	client *lockapi.Client
}

func newWorld(t *testing.T) *world {
	t.Helper()
	r := redistest.Start(t, false)
	return newWorldAt(t, r, r.URL())
}

// newWorldAt returns a world whose mirror reaches r through url.
func newWorldAt(t *testing.T, r *redistest.Server, url string) *world {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	t.Cleanup(cancel)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	w := &world{t: t, ctx: ctx, redis: r}
	node, err := cluster.Open(cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, Logger: log,
		BootstrapWait: time.Millisecond,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = node.Abort() })
	w.node = node.Serving()
	require.NoError(t, node.WaitHealthy(ctx))
	w.mirror, err = Start(w.node, Options{
		URL: url, Publish: []string{"shown/"}, Logger: log,
		Follow: func() (Changes, error) { return node.Serving().Follow(0) },
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, w.mirror.Close())
	})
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

func (w *world) release(grant *lockapi.Grant) {
	w.t.Helper()
	if err := grant.Release(w.ctx); err != nil {
		w.t.Errorf("release %s: %v", grant.Name, err)
	}
}
