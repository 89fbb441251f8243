//go:build root

package system

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const electionTTL = 10 * time.Second

// heldLocks are locks that are held during a test, each with a waiter.
type heldLocks struct {
	c       *cluster
	names   []string
	before  []lockState
	holders []*process
	waiters []*process
	release []func()
}

func holdLocks(c *cluster, n int) *heldLocks {
	k := &heldLocks{c: c}
	for i := range n {
		name := fmt.Sprintf("kept%d", i)
		holder, _, release := c.holdingRun(name, electionTTL.String())
		waiter := c.run("--ttl", electionTTL.String(), name, "--", "true")
		c.awaitWaiters(name, 1)
		k.names, k.before = append(k.names, name), append(k.before, c.show(name))
		k.holders, k.waiters, k.release = append(k.holders, holder), append(k.waiters, waiter), append(k.release, release)
	}
	return k
}

// check verifies that sessions, tokens and queue positions are unchanged, and then ends all
// clients.
func (k *heldLocks) check() {
	t := k.c.t
	t.Helper()
	for i, name := range k.names {
		after := k.c.show(name)
		if !slices.Equal(after.Holders, k.before[i].Holders) || !slices.Equal(after.Waiters, k.before[i].Waiters) {
			t.Errorf("%s: before %+v, after %+v", name, k.before[i], after)
		}
		k.release[i]()
	}
	for i := range k.names {
		for _, p := range []*process{k.holders[i], k.waiters[i]} {
			p.assertExit(t, 0)
		}
	}
}

// No session is lost when there is an election every half TTL for several TTLs.
func TestElectionsEveryHalfTTL(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	k := holdLocks(c, kit.Size(6, 2))
	elections := 0
	duration := kit.Size(2*time.Minute, 2*electionTTL)
	for end := time.Now().Add(duration); time.Now().Before(end); elections++ {
		next := time.Now().Add(electionTTL / 2)
		leader := c.leader()
		leader.Kill()
		c.leader()
		leader.boot()
		time.Sleep(time.Until(next))
	}
	k.check()
	t.Logf("%d elections; %d sessions", elections, 2*len(k.names))
}

// No session is lost when the leader is paused for one and a half TTLs: clients use the other
// nodes.
func TestStoppedLeaderCostsNoSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	k := holdLocks(c, kit.Size(6, 2))
	leader := c.leader()
	others := c.without(leader).nodes
	leader.stop(t)
	stopped := time.Now()
	worked := 0
	for ; time.Since(stopped) < electionTTL*3/2; worked++ {
		c.run("--endpoints", others[worked%2].Address, "work", "--", "sleep", kit.Size("0", "0.5")).assertExit(t, 0)
	}
	leader.Signal(syscall.SIGCONT)
	poll(t, leader.ID+" follows", func() bool {
		var s status
		return query(&s, "status", "--endpoints", leader.Address) == nil && s.Leader != "" && s.Leader != leader.ID
	})
	k.check()
	t.Logf("%d runs meanwhile; %d sessions", worked, 2*len(k.names))
}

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
