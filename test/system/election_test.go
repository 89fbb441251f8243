//go:build root

package system

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// An election neither shortens nor restarts a running TTL.
func TestTTLAcrossElection(t *testing.T) {
	t.Parallel() // it mostly waits
	const ttl = 12 * time.Second
	c := startCluster(t)
	for round := range kit.Size(3, 1) {
		name := fmt.Sprintf("ttl%d", round)
		holder, _, _ := c.holdingRun(name, ttl.String())
		file := filepath.Join(t.TempDir(), "granted")
		next := c.run(name, "--", "sh", "-c", "date +%s%N > "+file)
		c.awaitWaiters(name, 1)
		holder.stop(t)
		var asked time.Time
		var left time.Duration
		kit.WaitFor(t, "a quarter of the TTL is left", func() bool {
			asked = time.Now()
			left = c.expiresIn(name)
			time.Sleep(left - ttl/4) // instead of polling
			return left < ttl/4
		})
		leader := c.leader()
		leader.Kill()
		granted := grantedAfter(t, next, file)
		late := granted.Sub(asked.Add(left))
		t.Logf("round %d: %v were left when the leader %s died; the next was granted %v after that",
			round, left, leader.ID, late)
		if late < 0 {
			t.Errorf("granted %v too early", -late)
		}
		if late > ttl*3/4 {
			t.Errorf("granted %v too late: the TTL was restarted", late)
		}
		leader.boot()
		holder.Kill()
		kit.WaitFor(t, leader.ID+" is ready", func() bool { return leader.Running() && c.alive() == 3 })
	}
}

// alive returns the number of nodes that the leader reports as alive.
func (c *cluster) alive() int {
	var s status
	if query(&s, "status", "--endpoints", c.endpoints()) != nil {
		return 0
	}
	n := 0
	for _, node := range s.Nodes {
		if node.Alive {
			n++
		}
	}
	return n
}

// expiresIn returns the time until a hold expires if it is not renewed.
func (c *cluster) expiresIn(name string) time.Duration {
	c.t.Helper()
	var s struct {
		Holders []struct {
			ExpiresInMS int64 `json:"expires_in_ms"`
		} `json:"holders"`
	}
	mustQuery(c.t, &s, "show", name, "--endpoints", c.endpoints())
	require.Len(c.t, s.Holders, 1, name+" does not have one holder")
	return time.Duration(s.Holders[0].ExpiresInMS) * time.Millisecond
}
