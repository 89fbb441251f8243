//go:build unix

package servers

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// StartEtcd starts an etcd cluster for the duration of the test, and waits until all members are
// ready. With --cert-file, they serve clients over TLS. A member's Get needs no credentials, and
// reaches /health and /metrics.
func StartEtcd(t *testing.T, program string, size int, flags ...string) *Cluster {
	t.Helper()
	scheme := "http://"
	if slices.Contains(flags, "--cert-file") {
		scheme = "https://"
	}
	var nodes []*launcher.Node
	var peers []string
	for i := range size {
		n := &launcher.Node{ID: fmt.Sprint("m", i+1), Address: porttest.Address(t), Program: program}
		peer, metrics := "http://"+porttest.Address(t), "http://"+porttest.Address(t)
		n.Args = append([]string{
			"--name", n.ID, "--data-dir", filepath.Join(t.TempDir(), n.ID), "--logger", "zap", "--log-level", "warn",
			"--listen-client-urls", scheme + n.Address, "--advertise-client-urls", scheme + n.Address,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-metrics-urls", metrics,
		}, flags...)
		n.Get = func(ctx context.Context, path string) ([]byte, error) { return launcher.Get(ctx, metrics+path) }
		nodes = append(nodes, n)
		peers = append(peers, n.ID+"="+peer)
	}
	for _, n := range nodes {
		n.SetFlag("--initial-cluster", strings.Join(peers, ","))
	}
	return Start(t, Kind{Ready: etcdReady, Leader: etcdLeader}, nodes...)
}

func etcdReady(n *launcher.Node) bool { return etcdPage(n, "/health") != "" }

func etcdLeader(n *launcher.Node) string {
	switch metrics := etcdPage(n, "/metrics"); {
	case strings.Contains(metrics, "\netcd_server_is_leader 1"):
		return n.ID
	case strings.Contains(metrics, "\netcd_server_has_leader 1"):
		return "another"
	}
	return ""
}

// etcdPage returns "" if the member reports an error or does not respond.
func etcdPage(n *launcher.Node, path string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	page, _ := n.Get(ctx, path)
	return string(page)
}
