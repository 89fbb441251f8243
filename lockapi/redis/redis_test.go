//go:build external

package redis_test

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestMain(m *testing.M) {
	// Positions must outlast a pause of the test process. Dead processes are still skipped, because
	// they have unsubscribed.
	*redis.PositionTTL = time.Minute
	leaktest.Main(m)
}

func TestContract(t *testing.T) {
	for name, url := range map[string]string{
		"server": startServer(t).url(), "redlock": urlOf(startServers(t, 3)), "cluster": startCluster(t),
	} {
		t.Run(name, func(t *testing.T) {
			backendtest.Run(t, func(t *testing.T) backend.Backend { return storetest.Open(t, url) })
		})
	}
}

// tokenAhead returns a token that the clock does not reach during a test.
func tokenAhead() uint64 { return uint64(redis.FloorAt(time.Now().Add(time.Hour))) }
