//go:build external

package dashboard

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A testCluster is one or more nodes in separate processes.
type testCluster struct {
	t          *testing.T
	endpoints  []string
	parameters string // URL parameters for clients
}

// start starts a cluster, which ends with the test.
func start(t *testing.T, size int, flags ...string) *testCluster {
	t.Helper()
	return &testCluster{t: t, endpoints: servers.StartLockd(t, size, flags...).Nodes.Addresses()}
}

func (c *testCluster) url() string { return "http://" + c.endpoints[0] }

// client returns a client with its own session. The default TTL could expire on a busy machine.
func (c *testCluster) client(label string) *lockapi.Client {
	c.t.Helper()
	client, err := lockapi.Open(context.Background(), "lockd://"+strings.Join(c.endpoints, ",")+c.parameters,
		lockapi.Options{Label: label, TTL: 5 * time.Minute})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = client.Close(ctx)
	})
	return client
}

// hold acquires a name for the rest of the test.
func (c *testCluster) hold(client *lockapi.Client, name string) *lockapi.Grant {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	grant, err := client.Mutex(name).Acquire(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	return grant
}

// wait makes a client wait for a lock until it is granted or the test ends.
func (c *testCluster) wait(client *lockapi.Client, name string) {
	ctx, cancel := context.WithCancel(context.Background())
	c.t.Cleanup(cancel)
	go func() { _, _ = client.Mutex(name).Acquire(ctx) }()
}

// collide makes two clients acquire two locks in opposite orders, so that one is rejected.
func (c *testCluster) collide(one, two *lockapi.Client, first, second string) {
	c.t.Helper()
	results := make(chan error)
	nest := func(client *lockapi.Client, outer *lockapi.Grant, name string) {
		inner, err := client.Mutex(name).Acquire(kit.GrantContext(outer))
		if err == nil {
			err = inner.Release(c.t.Context())
		}
		results <- errors.Join(err, outer.Release(c.t.Context()))
	}
	a, b := c.hold(one, first), c.hold(two, second)
	go nest(one, a, second)
	go nest(two, b, first)
	if err := errors.Join(<-results, <-results); !errors.Is(err, lockapi.ErrDeadlock) {
		c.t.Fatalf("no deadlock: %v", err)
	}
}
