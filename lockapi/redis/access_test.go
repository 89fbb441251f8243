//go:build external

package redis_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A user with the ACL from the package comment can lock, and only under its prefix.
func TestACLUser(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	err := s.client.Do(ctx, "ACL", "SETUSER", "locker", "on", ">p@ss/word", "~locks:*", "&lockd:released:locks:*",
		"+@read", "+@write", "+@scripting", "+@pubsub", "+@connection", "+time", "+info").Err()
	require.NoError(t, err)
	as := func(user, prefix string) string { return "redis://" + user + "@" + s.address + "?prefix=" + prefix }
	u, other := storetest.User(t, as("locker:p%40ss%2Fword", "locks:"), lockapi.Options{}),
		storetest.User(t, as("locker:p%40ss%2Fword", "locks:"), lockapi.Options{})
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
	if _, err := storetest.List(ctx, other, ""); err != nil {
		t.Error(err)
	}
	for what, url := range map[string]string{
		"another prefix": as("locker:p%40ss%2Fword", ""), "a wrong password": as("locker:wrong", "locks:"),
	} {
		if _, err := storetest.User(t, url, lockapi.Options{}).Inspect(ctx, "x"); err == nil ||
			errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("%s: got %v; want a definite error", what, err)
		}
	}
}

// With rediss://, client and server check each other's certificates.
func TestTLS(t *testing.T) {
	cert, key := storetest.Certificate(t)
	port, ctx := freePort(t), storetest.Context(t)
	startServer(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	url := "rediss://127.0.0.1:" + port + "?ca=" + cert
	_, err := storetest.User(t, url+"&cert="+cert+"&key="+key, lockapi.Options{}).Mutex("x").Acquire(ctx)
	assert.NoError(t, err)
	for what, bad := range map[string]string{
		"a client without a certificate": url, "a server with an unknown certificate": "rediss://127.0.0.1:" + port,
	} {
		if _, err := storetest.Open(t, bad).Inspect(ctx, backend.Query{Name: "x"}); err == nil ||
			errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: got %v; want a definite error about the certificate", what, err)
		}
	}
}
