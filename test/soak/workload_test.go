//go:build long

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
)

// clients last for the whole run. Those that cannot follow the leader use the oldest node.
type clients struct {
	*cluster
	lockd *lockapi.Client
	redis *redis.Client
	etcd  *clientv3.Client
}

func connect(t *testing.T, to *cluster) *clients {
	c := &clients{cluster: to}
	var err error
	c.lockd, err = open(t.Context(), c.nodes.Endpoints(), c.issuer.link, "soak")
	require.NoError(t, err)
	c.redis = redis.NewClient(&redis.Options{
		Addr:        c.oldest.Address,
		ReadTimeout: timeout,
		Dialer: func(ctx context.Context, _, address string) (net.Conn, error) {
			return c.issuer.dial(ctx, address, "redis")
		},
	})
	config := etcdclient.Config([]string{c.oldest.Address})
	config.DialOptions = append(config.DialOptions,
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return c.issuer.dial(ctx, address, "etcd", "h2")
		}))
	c.etcd, err = clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.redis.Close()
		c.etcd.Close()
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		require.NoError(t, c.lockd.Close(ctx))
	})
	return c
}

// A workload repeats one operation, on a new name each time.
type workload struct {
	name      string
	perSecond float64
	operation func(ctx context.Context, name string) error
	// A client without a session that it can reattach might fail during an election.
	mightFail bool
	// Reading full histories takes longer than reading empty ones, so a new cluster is no control.
	readsHistories bool

	mu           sync.Mutex // guards the fields below
	done, failed int
	latencies    []time.Duration // since the last sample
}

// workloads fill every history within 40 minutes.
func (c *clients) workloads() []*workload {
	return []*workload{
		{name: "mutex", perSecond: 5, operation: c.mutex},
		{name: "nested", perSecond: 3, operation: c.nested},
		{name: "handoff", perSecond: 1, operation: c.handoff},
		{name: "job", perSecond: 5, operation: c.job},
		{name: "durable", perSecond: 0.5, operation: c.durable},
		{name: "redis", perSecond: 5, operation: c.redisLock, mightFail: true},
		{name: "channel", perSecond: 1, operation: c.redisChannel, mightFail: true},
		{name: "etcd", perSecond: 3, operation: c.etcdLock, mightFail: true},
		{name: "http", perSecond: 3, operation: c.httpLock, mightFail: true},
		{name: "terraform", perSecond: 1, operation: c.terraformLock, mightFail: true},
		{name: "crash", perSecond: 2, operation: c.crash, mightFail: true},
		{name: "inspect", perSecond: 0.2, operation: c.inspect, mightFail: true, readsHistories: true},
	}
}

// run returns when running ends, after it has completed the current operation. It holds load
// during each one.
func (w *workload) run(running context.Context, t *testing.T, load sync.Locker) {
	interval := time.Duration(float64(time.Second) / w.perSecond / *pace)
	time.Sleep(rand.N(interval)) // so that the workloads do not all queue behind each other
	ticks := time.Tick(interval)
	for running.Err() == nil {
		load.Lock()
		w.runOnce(t)
		load.Unlock()
		<-ticks
	}
}

// runOnce performs one operation, and records its outcome. Calls must not overlap.
func (w *workload) runOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	began := time.Now()
	err := w.operation(ctx, fmt.Sprintf("%s-%09d", w.name, w.done))

	w.mu.Lock()
	defer w.mu.Unlock()
	w.done++
	w.latencies = append(w.latencies, time.Since(began))
	if err != nil {
		w.failed++
		t.Logf("%s %s: %v", began.Format(time.TimeOnly), w.name, err)
	}
}

// takeLatency returns the median latency since the last call, in milliseconds.
func (w *workload) takeLatency() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	median := sampleInterval // at least, if no operation has ended
	if len(w.latencies) > 0 {
		slices.Sort(w.latencies)
		median = w.latencies[len(w.latencies)/2]
	}
	w.latencies = nil
	return median.Seconds() * 1000
}
