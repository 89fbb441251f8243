//go:build external

package redisclients

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// failoverTimeout is how long a killed node stays down if a client does not fail over. It is far
// above what other clients need.
const failoverTimeout = 15 * time.Second

// settleTime is how long after a start, a kill or a restart a lock must be acquired to count. The
// programs have then run for that long before the next kill.
const settleTime = time.Second

// TestFailover kills successive leaders while multi-node clients lock and release, and prints the
// results as the table in testdata/clients.md. With -update it rewrites that table.
func TestFailover(t *testing.T) {
	cluster := servers.StartLockd(t, 3)
	var rows []string
	for _, c := range failoverClients(t) {
		row := documentedRow(t, c)
		t.Run(c.name, func(t *testing.T) {
			o := failOver(t, c, cluster)
			if !*update && strings.Contains(row, "| "+yes+" |") && o.failsOver != yes {
				t.Errorf("%s: fails over: got %q; want %q, as documented", c.constructor, o.failsOver, yes)
			}
			row = o.row(c.title(t), c.constructor, c.caveat)
		})
		rows = append(rows, row)
	}
	table := failoverHead + strings.Join(rows, "")
	t.Logf("\n%s", table)
	documented := markdown.Read(t, manual).Table("library")
	if *update && !t.Failed() { // the figures differ in every run, so they are never compared
		documented.Check(table, true)
	}
}

// failOver runs several processes of a client.
func failOver(t *testing.T, c failoverClient, cluster *servers.Lockd) outcome {
	var programs []*servers.Process
	for range lockers {
		programs = append(programs,
			servers.Launch(t, slices.Concat(c.command, []string{cluster.Nodes.Endpoints(), c.name})...))
	}
	// allLock reports whether every process has locked and released since then.
	allLock := func(since time.Time) bool {
		for end := time.Now().Add(failoverTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			isStuck := func(p *servers.Process) bool { return !locksSince(p.Stdout.String(), since) }
			if !slices.ContainsFunc(programs, isStuck) {
				return true
			}
		}
		return false
	}
	if !allLock(time.Now().Add(settleTime)) {
		t.Fatalf("not every program acquired a lock within %v; the first printed:\n%s",
			failoverTimeout, programs[0].Output())
	}
	o := outcome{failsOver: yes}
	var leaderless []span
	for range kills {
		_, leader := cluster.Roles(t)
		began := time.Now()
		leader.Kill()
		killed := time.Now()
		cluster.Roles(t)
		leaderless = append(leaderless, span{began.UnixMilli(), time.Now().UnixMilli()})
		if !allLock(killed.Add(settleTime)) {
			o.failsOver = later
		}
		cluster.Restart(t, leader)
		if !allLock(time.Now().Add(settleTime)) {
			o.failsOver = never
			break
		}
	}
	var all []cycle
	for _, p := range programs {
		p.Kill()
		cycles := cyclesOf(p.Output())
		o.add(cycles, time.Now().UnixMilli())
		all = append(all, cycles...)
	}
	for _, found := range wrong(all, leaderless) {
		t.Error(found)
	}
	return o
}

// locksSince reads only the last lines, because there are thousands.
func locksSince(printed string, since time.Time) bool {
	return slices.ContainsFunc(cyclesOf(printed[max(0, len(printed)-4096):]), func(c cycle) bool {
		return c.answer == released && c.from > since.UnixMilli()
	})
}
