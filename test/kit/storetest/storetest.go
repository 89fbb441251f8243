// Package storetest provides what the tests of lockapi/redis and lockapi/etcd share: clients of a
// real server that behave like separate processes.
package storetest

import (
	"bytes"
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
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Context returns a context that expires only if the test hangs.
func Context(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Open returns a backend that acts as a separate process.
func Open(t *testing.T, url string) backend.Backend {
	t.Helper()
	b, err := backend.Open(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, b.Close(), "close") })
	return b
}

// User returns a client with its own backend.
func User(t *testing.T, url string, o lockapi.Options) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(Open(t, url), o)
	require.NoError(t, err)
	t.Cleanup(func() { // runs before the backend's cleanup
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = c.Close(ctx)
	})
	return c
}

// AwaitLost waits until a client knows that a grant is lost.
func AwaitLost(t *testing.T, g *lockapi.Grant) {
	t.Helper()
	select {
	case <-g.Done():
	case <-Context(t).Done():
		t.Fatal("the grant is still valid")
	}
	if cause := g.Err(); !errors.Is(cause, lockapi.ErrLost) {
		t.Errorf("the grant ended because of %v", cause)
	}
}

// LastPromise is like AwaitLost, and returns the grant's last ValidUntil.
func LastPromise(t *testing.T, g *lockapi.Grant) (promised time.Time) {
	t.Helper()
	ctx := Context(t)
	for until := g.ValidUntil(); !until.IsZero() && ctx.Err() == nil; until = g.ValidUntil() {
		promised = until
		time.Sleep(10 * time.Millisecond)
	}
	AwaitLost(t, g)
	return promised
}

// List collects the locks whose names start with prefix.
func List(ctx context.Context, c *lockapi.Client, prefix string) (all []lockapi.LockInfo, err error) {
	for l, err := range c.List(ctx, prefix) {
		if err != nil {
			return all, err
		}
		all = append(all, l)
	}
	return all, nil
}

// Certificate writes a self-signed certificate for 127.0.0.1, and its key.
func Certificate(t *testing.T) (cert, key string) {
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

// Contend checks that processes exclude each other, get increasing tokens, and do not deadlock if
// they request the same names in different orders.
func Contend(t *testing.T, url string) {
	x, y := lockapi.Exclusive("x"), lockapi.Exclusive("y")
	orders := [][]lockapi.LockSpec{{x, y}, {y, x}, {x}}
	count := 0
	last := lockapi.Token(0)
	ctx := Context(t)
	var all sync.WaitGroup
	for i := range 3 {
		u := User(t, url, lockapi.Options{})
		for k := range 2 {
			all.Go(func() {
				for round := range 30 {
					g, err := u.All(orders[(i+k+round)%len(orders)]...).Acquire(ctx)
					if err != nil {
						t.Errorf("acquire: %v", err)
						return
					}
					count++
					if g.TokenOf("x") <= last {
						t.Errorf("token %d after %d", g.TokenOf("x"), last)
					}
					last = g.TokenOf("x")
					assert.NoError(t, g.Release(ctx), "release")
				}
			})
		}
	}
	all.Wait()
	if count != 3*2*30 {
		t.Errorf("counted %d", count)
	}
}

// Runner returns a function that runs "lockd run" with url as its backend.
func Runner(t *testing.T, program, url string) func(args ...string) (code int, out, log string) {
	return func(args ...string) (code int, out, log string) {
		c := exec.CommandContext(Context(t), program, append([]string{"run"}, args...)...)
		c.Env = append(c.Environ(), "LOCKD_BACKEND="+url)
		var stdout, stderr bytes.Buffer
		c.Stdout, c.Stderr = &stdout, &stderr
		_ = c.Run() // the caller checks the exit code
		return c.ProcessState.ExitCode(), stdout.String(), stderr.String()
	}
}

// Expiry checks that the lock x lasts as long as its client renews it, and passes to a waiter after
// the renewals stop. stored reports whether the server has the lock's key.
func Expiry(t *testing.T, url string, stored func() bool) {
	b, ctx := Open(t, url), Context(t)
	const ttl = 10 * time.Second
	c, err := lockapi.New(b, lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	g, err := c.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	// Wait for a renewal after the key's original expiry, at most 1.25 TTLs plus a second.
	for later := time.Now().Add(5 * ttl / 2); !g.ValidUntil().After(later); time.Sleep(50 * time.Millisecond) {
		if !stored() && g.Valid() {
			t.Fatal("the key has ended before the grant")
		}
		if !g.Valid() {
			t.Fatal("the grant has ended although its client renews it")
		}
	}
	waiting := Queue(t, User(t, url, lockapi.Options{}).Mutex("x"))
	require.NoError(t, b.Close()) // as if the process had died
	if next, err := waiting.Result(); err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
	_ = c.Close(ctx)
}

// An AsyncLock is any kind of lock.
type AsyncLock interface {
	AcquireAsync(context.Context) *lockapi.Pending
}

// Queue starts an acquire that must wait.
func Queue(t *testing.T, l AsyncLock) *lockapi.Pending {
	t.Helper()
	p := l.AcquireAsync(Context(t))
	if position, err := p.Position(Context(t)); position == 0 || err != nil {
		t.Fatalf("position %d, %v", position, err)
	}
	return p
}

// Hold acquires a lock.
func Hold(t *testing.T, l AsyncLock) *lockapi.Grant {
	t.Helper()
	return Granted(t, l.AcquireAsync(Context(t)))
}

// Granted waits for an acquire that must succeed.
func Granted(t *testing.T, p *lockapi.Pending) *lockapi.Grant {
	t.Helper()
	g, err := p.Result()
	require.NoError(t, err)
	return g
}
