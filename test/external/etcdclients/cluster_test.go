//go:build external

package etcdclients

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// cached returns the path of a program installed by .ci/deps clients: etcd 3.7 in etcd, or
// Debian's server in debian-etcd.
func cached(t *testing.T, path ...string) string {
	t.Helper()
	program, err := installed.Cached(path...)
	require.NoError(t, err)
	return program
}

// startEtcd starts three members for the duration of the test, and waits until all are ready.
func startEtcd(t *testing.T, program string) *servers.Cluster {
	t.Helper()
	return servers.StartEtcd(t, program, 3)
}

// connect returns a client for the nodes, without waiting for a connection.
func connect(t *testing.T, addresses ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()})
	require.NoError(t, err)
	return client
}
