package sim

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/test/kit"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run only this `seed`")
	firstFlag = flag.Uint64("first", 1, "the first seed")
	seedsFlag = flag.Uint64("seeds", 0, "the number of seeds (default 200, or 50 with -short)")
	linesFlag = flag.Int("lines", 40, "the number of trace lines to print after a failure")
)

// TestSimulation runs one simulation for each seed. It checks that all replicas have equal
// snapshots and hash chains at equal indexes; that the invariants hold after every entry; what
// historyChecker checks of every outcome; and that no two processes believe at the same time, by
// their own clocks, that they hold locks which exclude each other, or anything that has ended. When
// the network is repaired and everything is released, nothing may be held and no waiter may remain.
// When all processes have closed, there may be no session.
//
//fault:second-holder
//fault:repeated-token
//fault:retry-executes-again
//fault:acquire-after-abandon
//fault:old-sample-counts
//fault:stale-reading-continued
//fault:reading-names-late-entry
func TestSimulation(t *testing.T) {
	*seedsFlag = cmp.Or(*seedsFlag, kit.Size[uint64](200, 50))
	if *seedFlag != 0 {
		*firstFlag, *seedsFlag = *seedFlag, 1
	}
	var done, failed atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for failed.Load() == 0 {
				n := done.Add(1) - 1
				if n >= *seedsFlag {
					return
				}
				seed := *firstFlag + n
				if why, _ := simulate(seed, false); why != "" && failed.Add(1) == 1 {
					t.Error(report(seed))
				}
				progress(n + 1)
			}
		})
	}
	workers.Wait()
}

// report runs a failed seed again, and returns the end of its trace and the command to repeat it.
func report(seed uint64) string {
	why, trace := simulate(seed, true)
	lines := min(*linesFlag, len(trace))
	return fmt.Sprintf("%s\nseed %d: %s\nto repeat it: go test ./cluster/internal/sim -seed %d",
		strings.Join(trace[len(trace)-lines:], "\n"), seed, why, seed)
}

// progress prints the number of finished seeds, if stderr is a terminal.
func progress(n uint64) {
	if n%100 != 0 && n != *seedsFlag {
		return
	}
	end := ""
	if n == *seedsFlag {
		end = "\n"
	}
	if info, err := os.Stderr.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		fmt.Fprintf(os.Stderr, "\r%d of %d seeds%s", n, *seedsFlag, end)
	}
}

// simulate runs one simulation. It returns why it failed, or "".
func simulate(seed uint64, tracing bool) (why string, trace []string) {
	sim := &simulation{rng: rand.New(rand.NewPCG(seed, 0)), tracing: tracing, fences: map[string]fence{}}
	sim.calm = seed%4 == 0
	sim.checker = newHistoryChecker(sim)
	defer func() {
		switch v := recover().(type) {
		case nil:
		case violation:
			why, trace = v.text, sim.trace
		default:
			panic(v)
		}
	}()
	for range pick(sim, 3, 3, 4, 5) {
		sim.addNode()
	}
	for range sim.rng.IntN(3) {
		sim.addHTTPClient()
	}
	for range pick(sim, 0, 3, 6) {
		sim.addProgram()
	}
	for range 2 + sim.rng.IntN(4) {
		sim.startProcess()
	}
	sim.after(0, sim.changeLeaders)
	sim.run(sim.between(2*time.Second, 9*time.Second))
	if !sim.calm && sim.chance(2) {
		sim.stayIdle()
	}
	sim.run(sim.now + sim.between(2*time.Second, 9*time.Second))
	sim.quiesce()
	return "", sim.trace
}

// stayIdle keeps all commands away for longer than most sessions last, and then until the next
// takeover. Its clock can start far behind the previous one, and renews sessions right away.
func (sim *simulation) stayIdle() {
	sim.idle, sim.calm = true, !sim.chance(4) // a lasting leader gets far ahead of the log
	sim.run(sim.now + sim.between(5*time.Second, 15*time.Second))
	sim.calm = false
	for last := sim.leader; sim.leader == nil || sim.leader == last; {
		sim.run(sim.now + clock.Interval)
	}
	sim.idle = false
}

// quiesce repairs the network, waits until everything is released and every session is closed, and
// checks that all nodes have applied the whole log.
func (sim *simulation) quiesce() {
	sim.quiescing = true
	sim.logf("the network is repaired")
	sim.waitUntil("locks are still held or waited for", func() bool {
		locks, _ := sim.view().Locks("", "", 1)
		return len(locks) == 0 && sim.settled()
	})
	for _, p := range sim.processes {
		if p.active() {
			p.close()
		}
	}
	sim.waitUntil("a session has not ended", func() bool {
		for id := range sim.checker.ttl {
			if sim.view().Brief().Session(id, 1).Session != 0 {
				return false
			}
		}
		return sim.settled()
	})
	sim.run(sim.now + 5*time.Second)
	for _, n := range sim.nodes {
		n.snapshot()
		if n.applied != len(sim.log) {
			sim.fail("node %d has applied %d of %d entries", n.id, n.applied, len(sim.log))
		}
	}
}

// view is the state after the last committed entry.
func (sim *simulation) view() *fsm.View {
	newest := sim.nodes[0]
	for _, n := range sim.nodes {
		if n.applied > newest.applied {
			newest = n
		}
	}
	return newest.state.View()
}

// settled reports whether no process waits for a response, for a lock, or holds one.
func (sim *simulation) settled() bool {
	for _, p := range sim.processes {
		if !p.alive {
			continue
		}
		if !p.active() || len(p.outstanding) > 0 || p.pickAcquire(func(a *acquire) bool { return !a.done }) != nil {
			return false
		}
	}
	return true
}

// waitUntil runs the simulation until done is true. It fails after a minute, which is longer than
// any deadline.
func (sim *simulation) waitUntil(failure string, done func() bool) {
	for end := sim.now + time.Minute; !done(); {
		if sim.now > end {
			locks, _ := sim.view().Locks("", "", 10)
			sim.fail("%s: %+v", failure, locks)
		}
		sim.run(sim.now + 250*time.Millisecond)
	}
}
