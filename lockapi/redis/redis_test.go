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
	for name, d := range deployments(t) {
		t.Run(name, func(t *testing.T) {
			backendtest.Run(t, func(t *testing.T) backend.Backend { return storetest.Open(t, d.url) })
		})
	}
}

//fault:redis-release-ignores-reply
//fault:redis-vouches-without-request
func TestLosses(t *testing.T) {
	for name, d := range deployments(t) {
		t.Run(name, func(t *testing.T) {
			open := func(t *testing.T) backend.Backend { return storetest.Open(t, d.url) }
			backendtest.RunLosses(t, open, func(t *testing.T, name string) {
				for _, s := range d.servers {
					s.client.Del(t.Context(), name) // in a Cluster, all but one respond with MOVED
				}
			})
		})
	}
}

// Redlock has no queues.
//
//fault:redis-readers-starve-writer
//fault:redis-writer-waits-unseen
func TestWriterAmongReaders(t *testing.T) {
	for name, url := range map[string]string{"server": startServer(t).url(), "cluster": startCluster(t)} {
		t.Run(name, func(t *testing.T) {
			backendtest.RunWriters(t, func(t *testing.T) backend.Backend { return storetest.Open(t, url) })
		})
	}
}

// A deployment is the servers behind a URL.
type deployment struct {
	url     string
	servers []*server
}

func deployments(t *testing.T) map[string]deployment {
	one, independent, masters := startServer(t), startServers(t, 3), startMasters(t)
	return map[string]deployment{
		"server":  {one.url(), []*server{one}},
		"redlock": {urlOf(independent), independent},
		"cluster": {clusterURL(masters), masters},
	}
}

// tokenAhead returns a token that the clock does not reach during a test.
func tokenAhead() uint64 { return uint64(redis.FloorAt(time.Now().Add(time.Hour))) }
