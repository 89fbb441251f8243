package cluster

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// If nodes that were meant to form one cluster have formed two, both of them log that.
func TestOtherClustersAreReported(t *testing.T) { bubble.Test(t, testOtherClustersAreReported) }

func testOtherClustersAreReported(t *testing.T) {
	var logs [2]kit.LogBuffer
	heard := func(i int) func(*Config) {
		return func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], &slog.HandlerOptions{Level: slog.LevelError}))
		}
	}
	here := newTestCluster(t, 1, heard(0))
	there := here.newNeighbor(heard(1))
	own, other := here.nodes["a"], there.nodes["a"]
	there.kill(other)
	there.tune = func(cfg *Config) {
		heard(1)(cfg)
		cfg.Join = []string{own.address}
	}
	there.restart(other)
	here.until("both to say so", func() bool { return logs[0].String() != "" && logs[1].String() != "" })
	for i := range logs {
		text := logs[i].String()
		if strings.Count(text, "ERROR") != 1 || !strings.Contains(text, own.identity.ClusterID().String()) ||
			!strings.Contains(text, other.identity.ClusterID().String()) {
			t.Errorf("one of them says:\n%s", text)
		}
	}
}
