//go:build external

package etcdclients

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// deathTTL is the TTL of a killed process's lock, in seconds.
const deathTTL = 5

// testDeath kills a holder with SIGKILL and returns how long the next client took to get the lock.
func testDeath(t *testing.T, c client, s target) string {
	name := "death-" + c.id()
	hold := func(first int) *servers.Process {
		return servers.Launch(t, c.command(s.addresses(t, c, first), "hold", name, strconv.Itoa(deathTTL))...)
	}
	first := hold(0)
	first.AwaitText(t, name)
	second := hold(1)
	keeping := 2 * deathTTL * time.Second
	if testing.Short() {
		keeping = (deathTTL + 2) * time.Second
	}
	time.Sleep(keeping) // the first renews its lock meanwhile
	if strings.Contains(second.Output(), name) {
		t.Fatalf("two held the lock at the same time:\n%s", second.Output())
	}
	first.Kill()
	killed := time.Now()
	second.AwaitText(t, name)
	return fmt.Sprintf("%.1f s", time.Since(killed).Seconds())
}

// testElection runs two candidates, and an observer on each node that must see both leaders.
func testElection(t *testing.T, c client, s target) string {
	name := "election-" + c.id()
	var observers []*servers.Process
	for _, n := range s.Nodes {
		observers = append(observers, servers.Launch(t, c.command(n.Address, "observe", name)...))
	}
	elect := func(value string) *servers.Process {
		return servers.Launch(t, c.command(s.addresses(t, c, 0), "elect", name, value, strconv.Itoa(deathTTL))...)
	}
	first := elect("one")
	first.AwaitText(t, "one")
	second := elect("two")
	for _, o := range observers {
		o.AwaitText(t, "one")
	}
	if strings.Contains(second.Output(), "two") {
		t.Fatalf("two led at the same time:\n%s", second.Output())
	}
	first.Interrupt()
	second.AwaitText(t, "two")
	for _, o := range observers {
		o.AwaitText(t, "two")
	}
	return "yes"
}
