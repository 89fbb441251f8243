//go:build external

package etcd_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestContract(t *testing.T) {
	url := startServers(t, 3).url()
	backendtest.Run(t, func(t *testing.T) backend.Backend { return storetest.Open(t, url) })
}

func TestLosses(t *testing.T) {
	s := startServers(t, 1)
	open := func(t *testing.T) backend.Backend { return storetest.Open(t, s.url()) }
	backendtest.RunLosses(t, open, func(t *testing.T, name string) {
		_, err := s.client.Delete(t.Context(), name+"/", clientv3.WithPrefix())
		require.NoError(t, err)
	})
}
