//go:build external

package mirror

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

func do(t *testing.T, r *redistest.Server, command string) {
	t.Helper()
	var words []any
	for word := range strings.FieldsSeq(command) {
		words = append(words, word)
	}
	require.NoError(t, r.Client.Do(t.Context(), words...).Err())
}

func openServer(t *testing.T, url string) *server {
	t.Helper()
	s, err := newServer(url, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.close() })
	return s
}

// The probe passes with the documented user, and fails on servers that would respond to PING.
func TestProbe(t *testing.T) {
	user := markdown.Read(t, "../../../docs/operate/redis-mirror.md").Sample("redis")
	faults := []string{"REPLICAOF 127.0.0.1 1", "CONFIG SET maxmemory 1", "ACL SETUSER lockd resetkeys ~lockd:*"}
	for command := range strings.FieldsSeq("evalsha get set del pttl pexpire hmget hset incr hgetall hdel time pubsub") {
		faults = append(faults, "ACL SETUSER lockd -"+command)
	}
	for _, fault := range faults {
		t.Run(fault, func(t *testing.T) {
			r := redistest.Start(t, false)
			do(t, r, user)
			s := openServer(t, "redis://lockd:PASSWORD@"+r.Address)
			probe := func() error { return s.probe(t.Context(), []string{"lock:"}, []string{""}) }
			kit.WaitFor(t, "the probe passes", func() bool { return probe() == nil })
			require.Empty(t, r.Client.Keys(t.Context(), "*").Val())
			do(t, r, fault)
			require.Error(t, probe())
		})
	}
}

// A Redis Cluster gets no key, although it would accept one at a time.
func TestClusterIsRefused(t *testing.T) {
	_, bus, _ := net.SplitHostPort(porttest.Address(t))
	r := redistest.Start(t, false, "--cluster-enabled", "yes", "--cluster-port", bus)
	do(t, r, "CLUSTER ADDSLOTSRANGE 0 16383")
	kit.WaitFor(t, "the cluster is up", func() bool { return r.Client.Del(t.Context(), "k").Err() == nil })
	s := openServer(t, r.URL())
	s.contact.fail(s.probe(t.Context(), []string{"lock:"}, nil), 0)
	_, err := s.take(t.Context(), "lockd:c1:", holdMax, []key{{"lock:a", 1}})
	require.ErrorIs(t, err, errCluster)
}

// The address follows a failover, but the connections to the former master stay open.
func TestRedialsAfterReadOnly(t *testing.T) {
	former, next := redistest.Start(t, false), redistest.Start(t, false)
	var master atomic.Pointer[redistest.Server]
	master.Store(former)
	proxy, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { c.Forward(master.Load().Address, nil) })
	require.NoError(t, err)
	defer proxy.Close()
	s := openServer(t, "redis://"+proxy.Address())
	takes := func() bool {
		_, err := s.take(t.Context(), "lockd:c1:", holdMax, []key{{"k", 7}})
		return err == nil
	}
	kit.WaitFor(t, "the key is set", takes)
	do(t, former, "PEXPIRE k 3600000") // even if the key needs no extension
	do(t, former, "REPLICAOF 127.0.0.1 1")
	master.Store(next)
	kit.WaitFor(t, "the key is set again", takes)
	require.Equal(t, "lockd:c1:7", next.Client.Get(t.Context(), "k").Val())
}

// On a replica, a guarded grant is revoked. Its holder might still be working, so the name does not
// pass to another client when Redis becomes a master again.
func TestReplicaEndsGrants(t *testing.T) {
	t.Parallel()
	w := newWorldHolding(t, holdMax)
	guarded, other := w.acquire("lock:a"), w.acquire("other")
	do(t, w.redis, "REPLICAOF 127.0.0.1 1")
	kit.WaitFor(t, "the grant is revoked", func() bool { return w.mirror.Metrics().Evicted == 1 })
	<-guarded.Done()
	require.ErrorIs(t, guarded.Err(), lockapi.ErrLost)
	require.ErrorContains(t, w.mirror.Problem(), "READONLY")
	require.True(t, other.Valid())

	do(t, w.redis, "REPLICAOF NO ONE")
	w.release(w.acquire("lock:b"))
	_, err := w.newClient().Mutex("lock:a").TryAcquire(w.ctx)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	kit.WaitFor(t, "the mirror is up", func() bool { return w.mirror.Problem() == nil })
}

// Polling a Redis client's key commits nothing.
func TestPollsWithoutEntries(t *testing.T) {
	w := newWorld(t)
	require.True(t, w.setNX("lock:a"))
	pending := w.acquireLater("lock:a")
	kit.WaitFor(t, "the waiter is notified", func() bool {
		v, err := w.node.Inspect(w.ctx, backend.Query{Name: "lock:a"})
		return err == nil && len(v.Locks[0].Waiters) == 1 && v.Locks[0].Waiters[0].Denied
	})
	before := w.node.reads.Load()
	do(t, w.redis, "CONFIG RESETSTAT")
	kit.WaitFor(t, "twenty scripts have run", func() bool {
		var calls int
		_, stats, _ := strings.Cut(w.redis.Client.Info(w.ctx, "commandstats").Val(), "cmdstat_evalsha:")
		_, _ = fmt.Sscanf(stats, "calls=%d", &calls)
		return calls >= 20
	})
	require.Equal(t, before, w.node.reads.Load())
	do(t, w.redis, "DEL lock:a")
	w.release(pending())
}

// With appendfsync always, each probe would otherwise cost an fsync.
func TestProbeIsNotPersisted(t *testing.T) {
	r := redistest.Start(t, true)
	size := func() string {
		return r.Client.InfoMap(t.Context(), "persistence").Item("Persistence", "aof_current_size")
	}
	before := size()
	require.NotEmpty(t, before)
	s := openServer(t, r.URL())
	kit.WaitFor(t, "the probe passes", func() bool { return s.probe(t.Context(), []string{"lock:"}, []string{""}) == nil })
	require.Equal(t, before, size())
}

// Behind a sharding proxy, a script would find another shard's keys free.
//
//fault:mirror-store-unchecked
func TestSplitKeyspaceIsRefused(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, false)
	w := newWorldAt(t, holdMax, r, "redis://"+redistest.ShardingProxy(t, r, redistest.Start(t, false)))
	kit.WaitFor(t, "the mirror has a verdict", func() bool {
		up, _ := w.mirror.server.contact.read()
		return up || errors.Is(w.mirror.Problem(), redischeck.ErrRefused)
	})
	require.ErrorContains(t, w.mirror.Problem(), "proxy")
	_, err := w.mirror.server.take(w.ctx, "lockd:c1:", holdMax, []key{{"lock:a", 1}})
	require.ErrorIs(t, err, redischeck.ErrRefused)
}
