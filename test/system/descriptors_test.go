//go:build root

package system

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// Nodes with a low open file limit face hundreds of idle connections. They still create log
// segments, take snapshots, accept clients and survive a restart. They log the low limit at
// startup.
func TestFewDescriptors(t *testing.T) {
	t.Parallel()
	c := prepareCluster(t, "--snapshot-bytes", fmt.Sprint(24<<20))
	for _, n := range c.nodes {
		n.Prefix = []string{"sh", "-c", `ulimit -n 64 && exec "$0" "$@"`}
	}
	c.bootAll()
	for _, n := range c.nodes {
		n.AwaitReady(t)
		if n.logged("the open file limit restricts") != 1 {
			t.Errorf("%s did not log its low open file limit", n.ID)
		}
		openIdleConnections(t, n.Address)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	client := c.client(t, lockapi.Options{TTL: time.Minute})
	names := longNames("")
	write := func(what string, met func() bool) {
		t.Helper()
		for !met() {
			if err := cycle(ctx, client.All(names...).Acquire); err != nil {
				t.Fatalf("before %s: %v", what, err)
			}
			for _, n := range c.nodes {
				if !n.Running() {
					t.Fatalf("before %s, %s ends:\n%s", what, n.ID, tail(n.Stderr.String(), 5))
				}
			}
		}
	}
	// segment reports whether every node has reached that log segment.
	segment := func(number int) func() bool {
		return func() bool {
			for _, n := range c.nodes {
				files, _ := filepath.Glob(filepath.Join(n.DataDir(), "log", "*.log"))
				if len(files) == 0 || filepath.Base(files[len(files)-1]) < fmt.Sprintf("%016x.log", number) {
					return false
				}
			}
			return true
		}
	}
	write("a new segment", segment(kit.Size(3, 2)))
	again := c.nodes[2]
	again.terminate()
	again.start()
	write("a new segment after the restart", segment(kit.Size(5, 3)))
	if out, err := lockd(ctx, "run", "--endpoints", c.endpoints(), "x", "--", "echo", "in"); err != nil || out != "in\n" {
		t.Errorf("a new client: %q, %v", out, err)
	}
	for _, n := range c.nodes {
		if n.logged("near its open file limit") == 0 || n.logged("cannot accept") > 0 {
			t.Errorf("%s was not crowded, or ran out of files:\n%s", n.ID, n.Stderr.String())
		}
	}
}

// openIdleConnections keeps hundreds of idle connections to an address until the test
// ends, and reopens each that is closed.
func openIdleConnections(t *testing.T, address string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var crowd sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		crowd.Wait()
	})
	var began sync.WaitGroup
	for range 200 {
		began.Add(1)
		crowd.Go(func() {
			begin := sync.OnceFunc(began.Done)
			defer begin()
			for ctx.Err() == nil {
				if nc, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
					begin()
					stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
					_, _ = io.Copy(io.Discard, nc)
					stop()
					_ = nc.Close()
				}
				wait.For(ctx, nil, time.Second)
			}
		})
	}
	began.Wait()
}
