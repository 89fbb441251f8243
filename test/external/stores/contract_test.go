//go:build external

package stores

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestContract(t *testing.T) {
	for name, start := range map[string]setup{
		"redis":  redisSetup(redisProgram, ""),
		"valkey": redisSetup(valkeyProgram, ""),
		"etcd":   etcdSetup(3, defaultTokens),
	} {
		t.Run(name, func(t *testing.T) {
			url := start(t, newAuthority(t)).url()
			backendtest.Run(t, func(t *testing.T) backend.Backend { return storetest.Open(t, url) })
		})
	}
}
