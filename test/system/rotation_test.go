//go:build root

package system

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

// All certificates and then the CA are rotated while clients run: trust both CAs, switch all
// certificates to the new one, then stop trusting the old one. After each step a node is killed and
// restarted, to force reconnects. No client sees an error.
func TestTLSRotation(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	clientLog := new(kit.LogBuffer)
	backend, err := remote.Open(strings.Split(c.endpoints(), ","),
		remote.Options{TLS: c.client, Logger: slog.New(slog.NewTextHandler(clientLog, nil))})
	require.NoError(t, err)
	defer backend.Close()
	stop := loadLocks(t, backend)

	const loaded = "loaded changed files"
	steps := 0
	step := func(what string, change func()) {
		t.Helper()
		before := make([]int, len(c.nodes))
		for i, n := range c.nodes {
			before[i] = n.logged(loaded)
		}
		clientBefore := strings.Count(clientLog.String(), loaded)
		change()
		kit.WaitFor(t, what+": all have read the new files", func() bool {
			for i, n := range c.nodes {
				if n.logged(loaded) == before[i] {
					return false
				}
			}
			return strings.Count(clientLog.String(), loaded) > clientBefore
		})
		restarted := c.nodes[steps%len(c.nodes)]
		restarted.Kill()
		restarted.start()
		steps++
		t.Logf("%s: %d locks so far", what, stop.taken.Load())
	}
	step("new certificates", func() { c.replace(t, c.authority) })
	next := newCA(t)
	step("both CAs", func() { c.trust(t, c.authority, next) })
	step("certificates of the new one", func() { c.replace(t, next) })
	step("the new CA alone", func() { c.trust(t, next) })
	stop.end()

	old := c.issueClient(t, c.authority, pki.Days(1))
	if out, err := lockd(t.Context(), "status", "--endpoints", c.endpoints(), "--ca", c.client.CA,
		"--cert", old.Cert, "--key", old.Key); err == nil {
		t.Errorf("a client of the old CA got in: %s", out)
	}
}

// replace gives all nodes and the client new certificates.
func (c *secureCluster) replace(t *testing.T, by *pki.CA) {
	t.Helper()
	for _, n := range c.nodes {
		moveOver(t, c.issueNode(t, by, n.ID, pki.Days(1)), c.files[n.ID])
	}
	moveOver(t, c.issueClient(t, by, pki.Days(1)), c.client)
}

func moveOver(t *testing.T, from, to certs.Files) {
	t.Helper()
	for _, m := range [][2]string{{from.Cert, to.Cert}, {from.Key, to.Key}} {
		require.NoError(t, os.Rename(m[0], m[1]))
	}
}

// trust sets the CAs that all nodes and the client trust.
func (c *secureCluster) trust(t *testing.T, all ...*pki.CA) {
	t.Helper()
	var text string
	for _, a := range all {
		text += string(a.Cert)
	}
	for _, file := range []string{c.client.CA, c.files["n1"].CA, c.files["n2"].CA, c.files["n3"].CA} {
		writeFile(t, file+".new", text)
		require.NoError(t, os.Rename(file+".new", file))
	}
}

// A load acquires and releases locks until end is called.
type load struct {
	taken atomic.Int64
	end   func() // also checks that there was progress and no error
}

func loadLocks(t *testing.T, b backend.Backend) *load {
	t.Helper()
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	l := new(load)
	var work sync.WaitGroup
	done := make(chan struct{})
	for i := range 8 {
		work.Go(func() {
			name := fmt.Sprint("rotation/", i%4)
			for {
				select {
				case <-done:
					return
				default:
				}
				if err := cycle(context.Background(), client.Mutex(name).Acquire); err != nil {
					t.Errorf("%s: got %v; want no error", name, err)
					return
				}
				l.taken.Add(1)
				pace()
			}
		})
	}
	l.end = sync.OnceFunc(func() {
		close(done)
		work.Wait()
		if l.taken.Load() == 0 {
			t.Error("no lock was taken")
		}
		assert.NoError(t, client.Close(context.Background()))
	})
	t.Cleanup(l.end)
	return l
}
