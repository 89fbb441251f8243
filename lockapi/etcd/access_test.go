//go:build system

package etcd_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A user with permission for one prefix can lock there, and only there.
func TestRestrictedUser(t *testing.T) {
	s, ctx := startServers(t, 1), testContext(t)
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
		return "etcd://" + user + "@" + s.members[0].address + "?prefix=" + prefix
	}
	u, other := user(t, as("locker:p%40ss%2Fword", "locks/"), lockapi.Options{}),
		user(t, as("locker:p%40ss%2Fword", "locks/"), lockapi.Options{})
	g, err := u.All(lockapi.Exclusive("x"), lockapi.Shared("y"), lockapi.Permits("z", 1, 2)).Acquire(ctx)
	require.NoError(t, err)
	waiting := waits(t, other.Mutex("x"))
	v, err := list(ctx, other, "")
	if err != nil || len(v) != 3 || v[0].Name != "x" || len(v[0].Waiters) != 1 {
		t.Errorf("%+v, %v", v, err)
	}
	assert.NoError(t, g.Release(ctx))
	if _, err := waiting.Result(); err != nil {
		t.Error(err)
	}
	for what, url := range map[string]string{
		"another prefix": as("locker:p%40ss%2Fword", ""), "a wrong password": as("locker:wrong", "locks/"),
	} {
		_, err := user(t, url, lockapi.Options{}).Inspect(ctx, "x")
		if err == nil || errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), "password") {
			t.Errorf("%s: %v", what, err)
		}
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		if _, err := user(t, url, lockapi.Options{}).Mutex("x").TryAcquire(short); err == nil ||
			errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("%s, acquire: %v", what, err)
		}
		cancel()
	}
}

// certificate writes a self-signed certificate for 127.0.0.1, and its key.
func certificate(t *testing.T) (cert, key string) {
	t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	signed, err := x509.CreateCertificate(rand.Reader, &template, &template, secret.Public(), secret)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(secret)
	require.NoError(t, err)
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	for path, block := range map[string]*pem.Block{
		cert: {Type: "CERTIFICATE", Bytes: signed}, key: {Type: "PRIVATE KEY", Bytes: private},
	} {
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(block), 0o600))
	}
	return cert, key
}

// With etcds://, client and server check each other's certificates.
func TestTLS(t *testing.T) {
	cert, key := certificate(t)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	trusted := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	s := launch(t, 1, "https", clientv3.Config{TLS: trusted}, "--cert-file", cert, "--key-file", key, "--trusted-ca-file",
		cert, "--client-cert-auth")
	ctx, url := testContext(t), "etcds://"+s.members[0].address
	if _, err := user(t, url+"?ca="+cert+"&cert="+cert+"&key="+key,
		lockapi.Options{}).Mutex("x").Acquire(ctx); err != nil {
		t.Error(err)
	}
	for what, bad := range map[string]string{
		"a client without a certificate": url + "?ca=" + cert, "a server with an unknown certificate": url,
	} {
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		_, err := open(t, bad).Inspect(short, backend.Query{Name: "x"})
		// With TLS 1.3, the connection may close before the client reads the server's alert.
		if err == nil || bad == url && !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: %v", what, err)
		}
		cancel()
	}
}

func TestURL(t *testing.T) {
	for _, bad := range []string{"etcd://", "etcd://x,,y", "etcd://x/path", "etcd://x?nonsense=1", "etcds://x?ca=/missing",
		"etcd://x?cert=/missing"} {
		if _, err := lockapi.Open(t.Context(), bad, lockapi.Options{}); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

// lockd run holds its locks in etcd if --backend selects it.
func TestCommand(t *testing.T) {
	program := filepath.Join(t.TempDir(), "lockd")
	if out, err := exec.Command("go", "build", "-o", program,
		"github.com/lockd-io/lockd/cmd/lockd").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s, ctx := startServers(t, 1), testContext(t)
	s.etcdctl("theirs").holds(t)
	run := func(arguments ...string) (code int, out, log string) {
		t.Helper()
		c := exec.CommandContext(ctx, program, append([]string{"run"}, arguments...)...)
		c.Env = append(c.Environ(), "LOCKD_BACKEND="+s.url())
		var stdout, stderr bytes.Buffer
		c.Stdout, c.Stderr = &stdout, &stderr
		_ = c.Run() // the exit code is checked instead
		return c.ProcessState.ExitCode(), stdout.String(), stderr.String()
	}
	if code, out, log := run("x", "--", "etcdctl", "--endpoints", s.members[0].address, "get", "--prefix", "--keys-only",
		"x/"); code != 0 || !strings.HasPrefix(out, "x/") {
		t.Errorf("code %d, the keys are %q: %s", code, out, log)
	}
	if all := s.keys(); len(all) != 1 {
		t.Errorf("keys %q", all)
	}
	if code, _, log := run("--wait", "0", "theirs", "--", "true"); code != 75 {
		t.Errorf("another client's lock: code %d: %s", code, log)
	}
	s.members[0].kill()
	if code, _, log := run("--wait", "1s", "x", "--", "true"); code != 69 ||
		!strings.Contains(log, "connection refused") && !strings.Contains(log, "unavailable") {
		t.Errorf("without a server: code %d: %s", code, log)
	}
}

// list collects the locks whose names start with prefix.
func list(ctx context.Context, c *lockapi.Client, prefix string) (all []lockapi.LockInfo, err error) {
	for l, err := range c.List(ctx, prefix) {
		if err != nil {
			return all, err
		}
		all = append(all, l)
	}
	return all, nil
}
