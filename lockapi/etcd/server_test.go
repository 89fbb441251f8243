//go:build external

package etcd_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	_ "github.com/lockd-io/lockd/lockapi/etcd"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

var binary = flag.String("etcd", installed.Etcd("etcd"), "the etcd server that the tests run")

// A member is a test's etcd server, with its own directory.
type member struct {
	name      string
	address   string // for clients
	peers     string
	arguments []string
	process   *exec.Cmd
}

// An etcdCluster is a test's etcd servers.
type etcdCluster struct {
	t       *testing.T
	members []*member
	client  *clientv3.Client
}

// startServers starts a cluster, and stops it when the test ends.
func startServers(t *testing.T, n int) *etcdCluster {
	t.Helper()
	return launch(t, n, "http", clientv3.Config{})
}

// launch starts a cluster that serves clients on a scheme, and waits until a client with this
// configuration can connect.
func launch(t *testing.T, n int, scheme string, c clientv3.Config, arguments ...string) *etcdCluster {
	t.Helper()
	s := &etcdCluster{t: t}
	var peers []string
	for i := range n {
		m := &member{name: fmt.Sprintf("m%d", i), address: porttest.Address(t), peers: "http://" + porttest.Address(t)}
		s.members, peers = append(s.members, m), append(peers, m.name+"="+m.peers)
	}
	for _, m := range s.members {
		url := scheme + "://" + m.address
		m.arguments = append([]string{
			"--name", m.name, "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen-client-urls", url,
			"--advertise-client-urls", url,
			"--listen-peer-urls", m.peers, "--initial-advertise-peer-urls", m.peers, "--initial-cluster",
			strings.Join(peers, ","),
			"--initial-cluster-token", t.Name(), "--logger", "zap", "--log-level", "fatal",
		}, arguments...)
		m.start(t)
		t.Cleanup(m.kill)
	}
	s.client = s.connect(c)
	for ctx := storetest.Context(t); ; {
		if _, err := s.client.Get(ctx, "x"); err == nil {
			return s
		} else if ctx.Err() != nil {
			t.Fatalf("the servers do not answer: %v", err)
		}
	}
}

// connect returns a client of the cluster.
func (s *etcdCluster) connect(c clientv3.Config) *clientv3.Client {
	s.t.Helper()
	for _, m := range s.members {
		c.Endpoints = append(c.Endpoints, m.address)
	}
	c.Logger = zap.NewNop()
	client, err := clientv3.New(c)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = client.Close() })
	return client
}

func (m *member) start(t *testing.T) {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	require.NoError(t, err)
	defer log.Close()
	m.process = exec.Command(*binary, m.arguments...)
	m.process.Stdout, m.process.Stderr = log, log
	t.Cleanup(func() {
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s:\n%s", m.name, text[max(0, len(text)-2000):])
		}
	})
	require.NoError(t, m.process.Start())
}

// kill stops a server with SIGKILL.
func (m *member) kill() {
	_ = m.process.Process.Kill()
	_ = m.process.Wait()
}

// url is what lockapi opens.
func (s *etcdCluster) url() string {
	var addresses []string
	for _, m := range s.members {
		addresses = append(addresses, m.address)
	}
	return "etcd://" + strings.Join(addresses, ",")
}
