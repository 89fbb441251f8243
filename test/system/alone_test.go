//go:build root

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// Three nodes are each configured to bootstrap a single-node cluster and to join the other two, and
// start in any order. There must never be two clusters, or two holders of one lock. No node
// bootstraps unless it has --bootstrap-alone.
func TestClustersOfOne(t *testing.T) {
	t.Parallel()
	for round := range roundsAsked(t, kit.Size(2, 1)) {
		for _, flag := range []string{"", "--bootstrap-alone"} {
			t.Run(fmt.Sprintf("%d%s", round, flag), func(t *testing.T) { clustersOfOne(t, flag) })
		}
	}
}

func clustersOfOne(t *testing.T, flag string) {
	c := prepareCluster(t)
	for i, n := range c.nodes {
		n.SetFlag("--bootstrap-expect", "1")
		n.SetFlag("--heartbeat-timeout", "200ms")
		if i == 1 && flag != "" {
			n.Args = append(n.Args, flag)
		}
	}
	for _, i := range rand.Perm(3) {
		c.nodes[i].boot()
		time.Sleep(rand.N(50 * time.Millisecond)) // nearly simultaneous, in any order
	}
	kit.WaitFor(t, "each node bootstraps or logs why not", func() bool {
		for _, n := range c.nodes {
			if n.logged("nodes could bootstrap")+n.logged("bootstrapping a cluster")+n.logged("waits to be added") == 0 {
				return false
			}
		}
		return true
	})
	// Each client knows one node. The winner holds the lock until all have tried.
	inside, tried := filepath.Join(t.TempDir(), "inside"), filepath.Join(t.TempDir(), "tried")
	var clients []*process
	for _, n := range c.nodes {
		clients = append(clients, startIn(t, nil, "run", "--endpoints", n.Address, "--connect-timeout", "1s",
			"--wait", "1s", "x", "--",
			"sh", "-c", "echo in >> "+inside+"; until [ -e "+tried+" ]; do sleep 0.1; done"))
	}
	entered := func() int {
		text, _ := os.ReadFile(inside) // the file does not exist before the first holder
		return strings.Count(string(text), "in\n")
	}
	kit.WaitFor(t, "all have tried", func() bool {
		over := entered()
		for _, p := range clients {
			if !p.Running() {
				over++
			}
		}
		return over >= len(clients)
	})
	writeFile(t, tried, "")
	for _, p := range clients {
		p.wait(t)
	}
	founded, holders := 0, entered()
	for _, n := range c.nodes {
		founded += n.logged("bootstrapping a cluster")
		n.Kill()
	}
	if limit := len(flag) / max(1, len(flag)); founded > limit || holders > limit {
		t.Errorf("%d clusters, %d holders of one lock", founded, holders)
	}
}
