//go:build external

package mirror

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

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
	s, err := newServer(url, slog.New(slog.DiscardHandler), "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.close() })
	return s
}

// The probe passes with the documented user, and fails on servers that would respond to PING.
func TestProbe(t *testing.T) {
	user := markdown.Read(t, "../../../docs/operate/redis-mirror.md").Sample("redis")
	faults := []string{"REPLICAOF 127.0.0.1 1", "CONFIG SET maxmemory 1", "ACL SETUSER lockd resetkeys ~lockd:mirror:*"}
	for command := range strings.FieldsSeq("evalsha get pttl pexpire hmget hset incr") {
		faults = append(faults, "ACL SETUSER lockd -"+command)
	}
	for _, fault := range faults {
		t.Run(fault, func(t *testing.T) {
			r := redistest.Start(t, false)
			redistest.DeleteCounter(r.Client)
			do(t, r, user)
			s := openServer(t, "redis://lockd:PASSWORD@"+r.Address)
			probe := func() error { return s.probe(t.Context()) }
			kit.WaitFor(t, "the probe passes", func() bool { return probe() == nil })
			require.Empty(t, r.Client.Keys(t.Context(), "*").Val())
			do(t, r, fault)
			require.Error(t, probe())
		})
	}
}

// The probe names a Redis Cluster as the problem, even if it has one shard.
func TestProbeRecognizesACluster(t *testing.T) {
	_, bus, _ := net.SplitHostPort(porttest.Address(t))
	r := redistest.Start(t, false, "--cluster-enabled", "yes", "--cluster-port", bus)
	do(t, r, "CLUSTER ADDSLOTSRANGE 0 16383")
	kit.WaitFor(t, "the cluster is up", func() bool { return r.Client.Del(t.Context(), "k").Err() == nil })
	s := openServer(t, r.URL())
	require.ErrorIs(t, s.probe(t.Context()), errCluster)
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
	publishes := func() bool {
		_, _, err := s.publish(t.Context(), "c1", "n1", []notice{{name: "x", index: 7}})
		return err == nil
	}
	kit.WaitFor(t, "the hash is written", publishes)
	do(t, former, "REPLICAOF 127.0.0.1 1")
	master.Store(next)
	kit.WaitFor(t, "the hash is written again", publishes)
	require.Equal(t, "7", next.Client.HGet(t.Context(), publishedMark+"x", "index").Val())
}

// With appendfsync always, each probe would otherwise cost an fsync.
func TestProbeIsNotPersisted(t *testing.T) {
	// With everysec, Redis can respond before it appends, so the size would lag behind the check.
	r := redistest.Start(t, true, "--appendfsync", "always")
	size := func() string {
		return r.Client.InfoMap(t.Context(), "persistence").Item("Persistence", "aof_current_size")
	}
	s := openServer(t, r.URL())
	passes := func() bool { return s.probe(t.Context()) == nil }
	kit.WaitFor(t, "the store is checked", passes) // which writes keys, once
	before := size()
	require.NotEmpty(t, before)
	kit.WaitFor(t, "the probe passes", passes)
	require.Equal(t, before, size())
}

// Behind a sharding proxy, a script would write hashes where no reader finds them.
//
//fault:mirror-store-unchecked
func TestSplitKeyspaceIsRefused(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, false)
	w := newWorldAt(t, r, "redis://"+redistest.ShardingProxy(t, r, redistest.Start(t, false)))
	kit.WaitFor(t, "the mirror has a verdict", func() bool {
		up, _ := w.mirror.contact.read()
		return up || errors.Is(w.mirror.Problem(), redischeck.ErrRefused)
	})
	require.ErrorContains(t, w.mirror.Problem(), "proxy")
	_, _, err := w.mirror.server.publish(w.ctx, "c1", "n1", []notice{{name: "shown/x"}})
	require.ErrorIs(t, err, redischeck.ErrRefused)
}
