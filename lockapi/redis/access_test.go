//go:build system

package redis_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A user with the ACL from the package comment can lock, and only under its prefix.
func TestACLUser(t *testing.T) {
	s, ctx := startServer(t), testContext(t)
	err := s.client.Do(ctx, "ACL", "SETUSER", "locker", "on", ">p@ss/word", "~locks:*", "&lockd:released:locks:*",
		"+@read", "+@write", "+@scripting", "+@pubsub", "+@connection", "+time").Err()
	require.NoError(t, err)
	as := func(user, prefix string) string { return "redis://" + user + "@" + s.address + "?prefix=" + prefix }
	u, other := user(t, as("locker:p%40ss%2Fword", "locks:"), lockapi.Options{}),
		user(t, as("locker:p%40ss%2Fword", "locks:"), lockapi.Options{})
	g, err := u.All(lockapi.Exclusive("x"), lockapi.Shared("y"), lockapi.Permits("z", 1, 2)).Acquire(ctx)
	require.NoError(t, err)
	waiting := other.Mutex("x").AcquireAsync(ctx)
	if place, err := waiting.Position(ctx); place != 1 || err != nil {
		t.Errorf("place %d, %v", place, err)
	}
	assert.NoError(t, g.Release(ctx))
	if _, err := waiting.Result(); err != nil {
		t.Error(err)
	}
	if _, err := list(ctx, other, ""); err != nil {
		t.Error(err)
	}
	for what, url := range map[string]string{
		"another prefix": as("locker:p%40ss%2Fword", ""), "a wrong password": as("locker:wrong", "locks:"),
	} {
		if _, err := user(t, url, lockapi.Options{}).Inspect(ctx, "x"); err == nil || errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("%s: %v", what, err)
		}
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

// With rediss://, client and server check each other's certificates.
func TestTLS(t *testing.T) {
	cert, key := certificate(t)
	port, ctx := freePort(t), testContext(t)
	startServer(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	url := "rediss://127.0.0.1:" + port + "?ca=" + cert
	_, err := user(t, url+"&cert="+cert+"&key="+key, lockapi.Options{}).Mutex("x").Acquire(ctx)
	assert.NoError(t, err)
	for what, bad := range map[string]string{
		"a client without a certificate": url, "a server with an unknown certificate": "rediss://127.0.0.1:" + port,
	} {
		if _, err := open(t, bad).Inspect(ctx, backend.Query{Name: "x"}); err == nil ||
			errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: %v", what, err)
		}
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
