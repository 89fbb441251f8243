//go:build external

package redisclients

import (
	"flag"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/test/kit/servers"
)

var redisOnly = flag.Bool("redis-only", false, "run the clients against redis-server alone")

// A client is a lock library and a program that uses it.
type client struct {
	name      string    // of the test and the recording
	libraries []library // the lock library and its Redis driver
	version   func(packaged string) (string, error)
	command   []string
}

func TestClients(t *testing.T) {
	s := targets{redis: startRedis(t)}
	if !*redisOnly {
		s.lockd = servers.StartLockd(t, 3)
	}
	scenarios := []struct {
		name string
		test func(*testing.T, client, targets)
	}{{"answers", testAnswers}, {"count", testCount}, {"kills", testKills}}
	if *redisOnly || testing.Short() { // the kills step needs a cluster; counting also kills a leader
		scenarios = scenarios[:2]
	}
	for _, c := range slices.Concat(goClients(t), pythonClients(), phpClients(), npmClients(t)) {
		t.Run(c.name, func(t *testing.T) {
			t.Log(c.title(t))
			for _, scenario := range scenarios {
				if !t.Run(scenario.name, func(t *testing.T) { scenario.test(t, c, s) }) {
					t.Logf("nothing is run after %s, which failed", scenario.name)
					break
				}
			}
		})
	}
}

// targets are the servers that all clients are tested against. lockd is optional.
type targets struct {
	redis address
	lockd *servers.Lockd
}
