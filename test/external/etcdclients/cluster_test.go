//go:build external

package etcdclients

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// cached returns the path of a program installed by .ci/deps clients: etcd 3.7 in etcd, or
// Debian's server in etcd-server.
func cached(t *testing.T, path ...string) string {
	t.Helper()
	program, err := installed.Cached(path...)
	require.NoError(t, err)
	return program
}

// startEtcd starts three members for the duration of the test, and waits until all are ready.
func startEtcd(t *testing.T, program string) *servers.Cluster {
	t.Helper()
	var nodes []*launcher.Node
	var peers []string
	peerAddresses := porttest.Addresses(t, 3)
	for i, address := range peerAddresses {
		nodes = append(nodes, &launcher.Node{ID: fmt.Sprintf("m%d", i+1), Address: porttest.Address(t)})
		peers = append(peers, fmt.Sprintf("m%d=http://%s", i+1, address))
	}
	for i, n := range nodes {
		client, peer := "http://"+n.Address, "http://"+peerAddresses[i]
		n.Program = program
		n.Args = []string{"--name", n.ID, "--data-dir", filepath.Join(t.TempDir(), n.ID), "--logger", "zap",
			"--log-level", "warn",
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
			"--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(peers, ",")}
	}
	return servers.Start(t, servers.Kind{
		Ready: func(n *launcher.Node) bool {
			return ask(t, n, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Get(ctx, "ready")
				return err
			})
		},
		Leader: func(n *launcher.Node) (leader string) {
			ask(t, n, func(ctx context.Context, c *clientv3.Client) error {
				s, err := c.Status(ctx, n.Address)
				switch {
				case err != nil || s.Leader == 0:
				case s.Leader == s.Header.MemberId:
					leader = n.ID
				default:
					leader = "another"
				}
				return err
			})
			return leader
		},
	}, nodes...)
}

// ask queries one node and reports whether it responded.
func ask(t *testing.T, n *launcher.Node, question func(context.Context, *clientv3.Client) error) bool {
	client := connect(t, n.Address)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return question(ctx, client) == nil
}

// connect returns a client for the nodes, without waiting for a connection.
func connect(t *testing.T, addresses ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()})
	require.NoError(t, err)
	return client
}
