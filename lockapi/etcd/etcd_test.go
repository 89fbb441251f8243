//go:build external

package etcd_test

import (
	"testing"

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
