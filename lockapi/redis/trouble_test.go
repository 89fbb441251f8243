//go:build external

package redis_test

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// stat returns a counter from INFO.
func (s *server) stat(name string) int {
	n, err := strconv.Atoi(s.client.InfoMap(s.t.Context(), "stats").Item("Stats", name))
	require.NoError(s.t, err)
	return n
}

// A server begins to refuse a client's requests. The client backs off, and the errors that end its
// wait and its lease quote the server.
func TestRefusalsAreReported(t *testing.T) {
	t.Parallel()
	for answer, commands := range map[string][][]any{
		"OOM":        {{"CONFIG", "SET", "maxmemory", "1"}},
		"NOPERM":     {{"ACL", "SETUSER", "app", "-@scripting"}},
		"WRONGPASS":  {{"ACL", "SETUSER", "app", "resetpass", ">new"}, {"CLIENT", "KILL", "USER", "app"}},
		"READONLY":   {{"REPLICAOF", "127.0.0.1", "1"}},
		"NOREPLICAS": {{"CONFIG", "SET", "min-replicas-to-write", "1"}},
	} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			s, ctx := startServer(t), storetest.Context(t)
			require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "on", ">old", "~*", "&*", "+@all").Err())
			require.NoError(t, s.client.Set(ctx, "x", "theirs", 0).Err())
			u := storetest.User(t, "redis://app:old@"+s.address, lockapi.Options{TTL: 10 * time.Second})
			held := storetest.Hold(t, u.Mutex("y"))
			limited, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			waiting := make(chan error, 1)
			go func() {
				_, err := u.Mutex("x").Acquire(limited)
				waiting <- err
			}()
			kit.WaitFor(t, "it is in the queue", func() bool { return s.client.HLen(ctx, queueOfX).Val() == 1 })
			began := time.Now()
			for _, command := range commands {
				require.NoError(t, s.client.Do(ctx, command...).Err())
			}
			err := <-waiting
			assert.ErrorContains(t, err, answer)
			assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)
			rate := float64(s.stat("total_error_replies")) / time.Since(began).Seconds()
			t.Logf("%.0f refusals a second: %v", rate, err)
			assert.Less(t, rate, 100.0)
			if answer != "OOM" { // a full server still renews
				storetest.AwaitLost(t, held)
				assert.ErrorContains(t, held.Err(), answer)
			}
			_ = u.Close(limited) // the cleanup would wait for a whole TTL
		})
	}
}

// A slow host only lengthens the pauses.
func TestSubscriptionBacksOff(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	before, began := s.stat("total_connections_received"), time.Now()
	storetest.Open(t, "redis://app:wrong@"+s.address)
	kit.WaitFor(t, "it redials", func() bool { return s.stat("total_connections_received") >= before+8 })
	assert.Greater(t, time.Since(began), 1500*time.Millisecond)
}

// One of a slot's locks has moved to another master.
func TestMigratingSlot(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "{b}"} {
		t.Run("prefix="+prefix, func(t *testing.T) {
			t.Parallel()
			const ttl = 10 * time.Second
			all, ctx := startMasters(t), storetest.Context(t)
			u := storetest.User(t, strings.TrimSuffix(clusterURL(all)+"&prefix="+prefix, "&prefix="), lockapi.Options{TTL: ttl})
			moved, left := storetest.Hold(t, u.Mutex("{b}moved")), storetest.Hold(t, u.Mutex("{b}left"))
			ended := storetest.Hold(t, u.Mutex("{b}ended"))
			from, to := all[0].client, all[1].client
			slot, target := from.ClusterKeySlot(ctx, "b").Val(), to.ClusterMyID(ctx).Val()
			require.NoError(t, to.Do(ctx, "CLUSTER", "SETSLOT", slot, "IMPORTING", from.ClusterMyID(ctx).Val()).Err())
			require.NoError(t, from.Do(ctx, "CLUSTER", "SETSLOT", slot, "MIGRATING", target).Err())
			host, port, _ := net.SplitHostPort(all[1].address)
			require.Equal(t, "OK", from.Migrate(ctx, host, port, prefix+moved.Name, 0, time.Minute).Val())
			released := make(chan error, 1)
			go func() { released <- ended.Release(ctx) }() // refused until the slot has moved
			renewed(t, ttl, moved, left)
			if prefix == "" {
				assert.NoError(t, storetest.Hold(t, u.Mutex("unrelated")).Release(ctx))
			}

			for _, key := range from.ClusterGetKeysInSlot(ctx, int(slot), 10).Val() {
				require.NoError(t, from.Migrate(ctx, host, port, key, 0, time.Minute).Err())
			}
			for _, s := range []*server{all[1], all[0], all[2]} {
				require.NoError(t, s.client.Do(ctx, "CLUSTER", "SETSLOT", slot, "NODE", target).Err())
			}
			<-released // its key might have expired first
			assert.NoError(t, moved.Release(ctx))
			assert.NoError(t, left.Release(ctx))
		})
	}
}

// A client's files are replaced with those that the server, which has only TLS 1.2, accepts.
func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	cert, key := storetest.Certificate(t)
	ownCert, ownKey := storetest.Certificate(t)
	port, ctx := freePort(t), storetest.Context(t)
	startServer(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert,
		"--tls-protocols", "TLSv1.2")
	inspect := func(b backend.Backend) error {
		_, err := b.Inspect(ctx, backend.Query{Name: "x"})
		return err
	}
	url := "rediss://127.0.0.1:" + port
	assert.NoError(t, inspect(storetest.Open(t, url+"?skip_verify=true&cert="+cert+"&key="+key)))
	b := storetest.Open(t, url+"?ca="+ownCert+"&cert="+ownCert+"&key="+ownKey)
	require.ErrorContains(t, inspect(b), "certificate")
	require.NoError(t, os.Rename(cert, ownCert))
	require.NoError(t, os.Rename(key, ownKey))
	kit.WaitFor(t, "the client uses the new files", func() bool { return inspect(b) == nil })
}

// lines is a log's destination.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}
