//go:build linux && external

package matrix

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
)

// prefix begins every lock's name.
const prefix = "lock:"

// A deployment is a running node.
type deployment struct {
	address string
	files   string // a directory from lockd cert client, or "" without TLS
	handler string // the URL of the embedding program's Handler
	reason  string // a pattern for what refused clients print

	attempts int
}

// deployments are by their columns in the table.
var deployments = map[string]func(*testing.T) *deployment{
	"no TLS":        func(t *testing.T) *deployment { return serve(t, "") },
	"certificates":  withCertificates,
	"a key":         withKey,
	"`server.Open`": embeddedNode,
	"`fleet.Open`":  embeddedFleet,
}

func serve(t *testing.T, files string, flags ...string) *deployment {
	address := porttest.Address(t)
	flags = append(flags, "--bootstrap-expect", "1")
	servers.Boot(t, launcher.NewNode(servers.Program(t), "n1", address, t.TempDir(), flags...)).AwaitReady(t)
	return &deployment{address: address, files: files}
}

func withCertificates(t *testing.T) *deployment {
	ca := issue(t, "ca")
	node := issue(t, "node", "--ca", ca, "--id", "n1", "--host", "127.0.0.1")
	return serve(t, issue(t, "client", "--ca", ca, "--name", "worker"), "--cluster-key-file", servers.KeyFile(t),
		"--tls-ca", ca+"/ca.pem", "--tls-cert", node+"/cert.pem", "--tls-key", node+"/key.pem")
}

func withKey(t *testing.T) *deployment {
	_, keyFile, files := newKey(t)
	return serve(t, files, "--fleet-key-file", keyFile)
}

func embeddedNode(t *testing.T) *deployment {
	key, _, files := newKey(t)
	address := porttest.Address(t)
	s, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "n1", DataDir: t.TempDir(), Listen: address, BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
		},
		Key: key, Protocols: []server.Protocol{resp.Protocol{}, etcd.Protocol{}}, PublicHandler: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Abort() })
	kit.WaitFor(t, "the node is ready", func() bool { return s.Ready() == nil })
	return &deployment{address: address, files: files, handler: publish(t, s.Handler())}
}

func embeddedFleet(t *testing.T) *deployment {
	key, _, files := newKey(t)
	address := porttest.Address(t)
	replica, err := fleet.Open(t.Context(), fleet.Config{
		Join: []string{address}, Listen: address, Key: key, MinReplicas: 1, PublicHandler: true,
		Ephemeral: true, // for Terraform
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = replica.Close(context.Background()) })
	kit.WaitFor(t, "the fleet has formed", func() bool { return replica.Health() == nil })
	return &deployment{
		address: address, files: files, handler: publish(t, replica.Handler()), reason: "a fleet.Replica never does",
	}
}

// newKey returns a new fleet key, its file, and a worker's files with the default rights.
func newKey(t *testing.T) (key []byte, keyFile, files string) {
	key = []byte(rand.Text() + rand.Text())
	keyFile = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(keyFile, key, 0o600))
	return key, keyFile, issue(t, "client", "--fleet-key-file", keyFile, "--name", "worker")
}

// issue runs lockd cert, and returns the directory that it has written.
func issue(t *testing.T, args ...string) string {
	out := filepath.Join(t.TempDir(), "out")
	kit.Run(t, append(append([]string{servers.Program(t), "cert"}, args...), "--out", out)...)
	return out
}

func publish(t *testing.T, handler http.Handler) string {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	t.Cleanup(s.CloseClientConnections)
	return s.URL
}

// attempt returns the settings for one client, with a lock that no other has used.
func (d *deployment) attempt(t *testing.T, usesHandler bool) *attempt {
	d.attempts++
	a := &attempt{
		t: t, dir: t.TempDir(), address: d.address, url: "http://" + d.address, files: d.files,
		name: fmt.Sprint(prefix, d.attempts),
	}
	if d.files != "" {
		a.url = "https://" + d.address
	}
	a.pages = a.url
	if usesHandler {
		require.NotEmpty(t, d.handler, "only an embedding program has a Handler")
		a.pages = d.handler
	}
	return a
}
