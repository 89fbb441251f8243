//go:build external

package etcd_test

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A user with permission for one prefix can lock there, and only there.
func TestRestrictedUser(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	must := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	must(s.client.UserAdd(ctx, "root", "secret"))
	must(s.client.UserGrantRole(ctx, "root", "root"))
	must(s.client.RoleAdd(ctx, "locks"))
	must(s.client.RoleGrantPermission(ctx, "locks", "locks/", clientv3.GetPrefixRangeEnd("locks/"),
		clientv3.PermissionType(clientv3.PermReadWrite)))
	must(s.client.UserAdd(ctx, "locker", "p@ss/word"))
	must(s.client.UserGrantRole(ctx, "locker", "locks"))
	must(s.client.AuthEnable(ctx))
	as := func(user, prefix string) string {
		url := "etcd://" + user + "@" + s.members[0].address
		if prefix != "" {
			url += "?prefix=" + prefix
		}
		return url
	}
	u, other := storetest.User(t, as("locker:p%40ss%2Fword", "locks/"), lockapi.Options{}),
		storetest.User(t, as("locker:p%40ss%2Fword", "locks/"), lockapi.Options{})
	g, err := u.All(lockapi.Exclusive("x"), lockapi.Shared("y"), lockapi.Permits("z", 1, 2)).Acquire(ctx)
	require.NoError(t, err)
	waiting := storetest.Queue(t, other.Mutex("x"))
	v, err := storetest.List(ctx, other, "")
	if err != nil || len(v) != 3 || v[0].Name != "x" || len(v[0].Waiters) != 1 {
		t.Errorf("got %+v, %v; want three locks, and one waiter for x", v, err)
	}
	assert.NoError(t, g.Release(ctx))
	if _, err := waiting.Result(); err != nil {
		t.Error(err)
	}
	for what, url := range map[string]string{
		"another prefix": as("locker:p%40ss%2Fword", ""), "a wrong password": as("locker:wrong", "locks/"),
	} {
		_, err := storetest.User(t, url, lockapi.Options{}).Inspect(ctx, "x")
		if err == nil || errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), "credentials") {
			t.Errorf("%s: got %v; want a definite error about the credentials", what, err)
		}
		_, err = storetest.User(t, url, lockapi.Options{}).Mutex("x").Acquire(ctx)
		assert.ErrorContains(t, err, "credentials", what)
		require.NoError(t, ctx.Err(), "%s: the acquire was retried", what)
	}
}

// With etcds://, client and server check each other's certificates.
func TestTLS(t *testing.T) {
	cert, key := storetest.Certificate(t)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	trusted := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	s := launch(t, 1, "https", clientv3.Config{TLS: trusted}, "--cert-file", cert, "--key-file", key, "--trusted-ca-file",
		cert, "--client-cert-auth")
	ctx, url := storetest.Context(t), "etcds://"+s.members[0].address
	if _, err := storetest.User(t, url+"?ca="+cert+"&cert="+cert+"&key="+key,
		lockapi.Options{}).Mutex("x").Acquire(ctx); err != nil {
		t.Error(err)
	}
	for what, bad := range map[string]string{
		"a client without a certificate": url + "?ca=" + cert, "a server with an unknown certificate": url,
	} {
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		_, err := storetest.Open(t, bad).Inspect(short, backend.Query{Name: "x"})
		// With TLS 1.3, the connection may close before the client reads the server's alert.
		if err == nil || bad == url && !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: got %v; want an error, for a wrong URL about the certificate", what, err)
		}
		cancel()
	}
}

func TestURL(t *testing.T) {
	for _, bad := range []string{"etcd://", "etcd://x,,y", "etcd://x/path", "etcd://x?nonsense=1", "etcds://x?ca=/missing",
		"etcd://x?cert=/missing", "etcd://user@x", "etcd://x?ca=", "etcd://x?ca=a;prefix=b"} {
		if _, err := lockapi.Open(t.Context(), bad, lockapi.Options{}); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: got %v; want ErrInvalid", bad, err)
		}
	}
}

// lockd run holds its locks in etcd if --backend selects it.
func TestCommand(t *testing.T) {
	program := servers.Program(t)
	s := startServers(t, 1)
	s.etcdctl("theirs").holds(t)
	run := storetest.Runner(t, program, s.url())
	if code, out, log := run("x", "--", installed.Etcd("etcdctl"), "--endpoints", s.members[0].address, "get",
		"--prefix", "--keys-only", "x/"); code != 0 || !strings.HasPrefix(out, "x/") {
		t.Errorf("code %d, the keys are %q: %s", code, out, log)
	}
	if all := s.keys(); len(all) != 1 {
		t.Errorf("keys %q", all)
	}
	if code, _, log := run("--ttl", "10m", "x", "--", installed.Etcd("etcdctl"), "--endpoints", s.members[0].address,
		"del", "--prefix", "x/"); code != 74 {
		t.Errorf("a deleted key: code %d: %s", code, log)
	}
	if code, _, log := run("--wait", "0", "theirs", "--", "true"); code != 75 {
		t.Errorf("another client's lock: code %d: %s", code, log)
	}
	s.members[0].kill()
	if code, _, log := run("--connect-timeout", "1s", "x", "--", "true"); code != 69 ||
		!strings.Contains(log, "connection refused") && !strings.Contains(log, "unavailable") {
		t.Errorf("without a server: code %d: %s", code, log)
	}
}
