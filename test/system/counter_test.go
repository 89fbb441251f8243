//go:build root

package system

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A trial is a cluster, the flags for its clients, and the faults to inject while they run.
type trial struct {
	c           *cluster
	clientFlags []string
	faults      func(progress func() int)
	after       func()
}

// trials are the faults that every workload must survive.
var trials = map[string]func(t *testing.T) trial{
	"leaders die":        killLeaders,
	"installed snapshot": installedSnapshot,
	"resets":             resets,
}

// TestCounter runs each kind of lock under each fault. Exclusion must hold, and no run may fail.
func TestCounter(t *testing.T) {
	t.Parallel()
	for _, workload := range workloads {
		for name, prepare := range trials {
			t.Run(workload.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				try := prepare(t)
				workload.run(t, try)
				if try.after != nil {
					try.after()
				}
			})
		}
	}
}

// killLeaders kills the leader a quarter and half of the way through, and restarts it once
// another node leads.
func killLeaders(t *testing.T) trial {
	c := startCluster(t)
	faults := func(progress func() int) { killLeaderTwice(c, progress) }
	return trial{c: c, clientFlags: []string{"--endpoints", c.endpoints()}, faults: faults}
}

func killLeaderTwice(c *cluster, progress func() int) {
	for _, at := range []int{runsTotal() / 4, runsTotal() / 2} {
		kit.WaitFor(c.t, "progress", func() bool { return progress() >= at })
		leader := c.leader()
		leader.Kill()
		c.t.Logf("killed the leader %s at %d", leader.ID, progress())
		c.leader()
		leader.boot()
	}
}

// installedSnapshot restarts a node that has to install a snapshot, and then kills the
// leader.
func installedSnapshot(t *testing.T) trial {
	c := startCluster(t, "--snapshot-interval", kit.Size("1s", "300ms"), "--trailing-logs", "16")
	away := c.followers()[0]
	away.Kill()
	last := statusOf(t, c.leader().Address).AppliedIndex
	faults := func(progress func() int) {
		kit.WaitFor(t, "progress", func() bool { return progress() >= runsTotal()/2 })
		for _, n := range c.without(away).nodes {
			// Beyond the trailing logs, and an entry that might have been in flight.
			kit.WaitFor(t, n.ID+" has compacted its log", func() bool { return n.hasSnapshot(last + 20) })
		}
		before := away.logged("snapshot restored")
		away.boot()
		kit.WaitFor(t, away.ID+" installs a snapshot", func() bool {
			return away.logged("snapshot restored") > before
		})
		t.Logf("%s came back through a snapshot at %d", away.ID, progress())
		leader := c.leader()
		leader.Kill()
		t.Logf("killed the leader %s at %d", leader.ID, progress())
		c.leader()
		leader.boot()
	}
	return trial{c: c, clientFlags: []string{"--endpoints", c.endpoints()}, faults: faults}
}

// resets resets client connections at random, and kills leaders.
func resets(t *testing.T) trial {
	c := startCluster(t)
	through := ""
	var count atomic.Int64
	for _, n := range c.nodes {
		proxy := servers.Proxy(t, func(conn *tcpproxy.Conn) { forwardUntilReset(conn, n.Address, &count) })
		through += "," + proxy.Address()
	}
	return trial{
		c: c, clientFlags: []string{"--backend", "lockd://" + through[1:] + "?spread=1"},
		faults: func(progress func() int) { killLeaderTwice(c, progress) },
		after: func() {
			t.Logf("%d connections were reset", count.Load())
			if count.Load() == 0 {
				t.Error("no connection was reset: the test tested nothing")
			}
		},
	}
}

// forwardUntilReset resets a connection a random time after a random number of chunks. With time
// alone, no connection would last for a handshake and a request on a busy host.
func forwardUntilReset(conn *tcpproxy.Conn, address string, count *atomic.Int64) {
	const chunksMax, delayMax = 32, 300 * time.Millisecond // those take about a dozen chunks
	reset := time.AfterFunc(time.Hour, func() {
		count.Add(1)
		conn.Reset()
	})
	defer reset.Stop()
	var chunks atomic.Int64
	last := rand.Int64N(chunksMax)
	if last == 0 { // before the first byte
		count.Add(1)
		conn.Reset()
		return
	}
	conn.Forward(address, func(tcpproxy.Chunk) bool {
		if chunks.Add(1) == last {
			reset.Reset(rand.N(delayMax))
		}
		return true
	})
}
