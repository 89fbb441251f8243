package autopilot

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
)

var (
	histories = flag.Uint64("histories", 0, "number of histories that TestSimulation runs; 0 is the default")
	firstSeed = flag.Uint64("seed", 0, "seed of the first history; with -histories=1, its events are logged")
)

func newWorld(seed uint64, trace func(string, ...any)) *world {
	rng := rand.New(rand.NewPCG(seed, 0))
	w := &world{rng: rng, now: tick, zones: 1 + rng.IntN(3), steps: 3, faultAt: never, exposedAt: never, cutAt: never}
	w.trace = func(format string, args ...any) { trace("%v: "+format, append([]any{w.now}, args...)...) }
	w.config = Config{
		Goal: Goal{Voters: 3 + 2*(rng.IntN(4)/3), Standbys: 2}, MinReplicas: 1, Interval: second,
		BootstrapWait: leaseTTL,
	}
	w.dns = dns{lagMax: 4 * rng.IntN(3), dropsEarly: rng.IntN(2) == 0, lingering: make(map[string]time.Duration)}
	w.dns.capped = rng.IntN(4) == 0
	return w
}

// simulate runs one history, and returns its violations.
func simulate(seed uint64, trace func(string, ...any)) []string {
	w := newWorld(seed, trace)
	switch {
	case seed%3 == 0:
		w.orderly()
	case seed%6 == 1:
		situations[seed/6%uint64(len(situations))](w)
	default:
		w.hostile()
	}
	return w.problems
}

// orderly is a fleet of three or more replicas, which fail one at a time and are replaced. It must
// keep its one cluster, and that its quorum, through deployments and a crash loop.
func (w *world) orderly() {
	for range 3 + w.rng.IntN(5) {
		w.start()
	}
	w.settle()
	for range 3 {
		var looping *replica
		crashAt := w.rng.IntN(12)
		loops := w.rng.IntN(3) == 0
		for step := range 10 {
			w.changeInOrder(step == crashAt, looping)
			if loops {
				looping = w.restart(looping)
			}
			w.run(time.Duration(1+w.rng.IntN(8)) * tick)
			if len(w.clusters) != 1 || w.quorum(w.clusters[0], anySide) == nil {
				w.failf("%d clusters, or quorum is lost: %s", len(w.clusters), w.describe(w.clusters[0]))
				return
			}
		}
		if looping != nil {
			w.crash(looping)
		}
		w.settle()
	}
	if len(w.alarms) > 0 {
		w.failf("a false alarm: %s", w.alarms[0])
	}
}

// changeInOrder crashes a replica and replaces it, or takes a step of a deployment. It leaves the
// replica in a crash loop alone.
//
// If a quorum of the voters leaves at once, and their successors take over a second, the fleet
// shrinks rather than depend on replicas that might be killed. It then promises to survive no crash
// until it has grown again.
func (w *world) changeInOrder(crash bool, looping *replica) {
	staying := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.leftAt > 0 || r == looping })
	ready := slices.DeleteFunc(slices.Clone(staying), func(r *replica) bool { return !r.wasReady })
	switch {
	case crash && w.now-w.exposedAt > stableAfter*second:
		w.crash(staying[w.rng.IntN(len(staying))])
		w.start()
	case len(ready) > 3:
		for _, r := range ready[:1+w.rng.IntN(len(ready)-3)] {
			w.terminate(r, leaveTimeout)
		}
	case len(staying) < 7:
		for range 1 + w.rng.IntN(3) {
			w.start().opensAt = w.now + time.Duration(w.rng.IntN(2)*w.rng.IntN(12))*tick
		}
	}
}

func (w *world) restart(looping *replica) *replica {
	if looping != nil {
		w.crash(looping)
	}
	return w.start()
}

// hostile is any sequence of starts, exits, crashes, pauses, partitions, errors of nodes, faults of
// discovery, and recoveries.
func (w *world) hostile() {
	w.config.MinReplicas = []int{1, 1, 2, 3}[w.rng.IntN(4)]
	w.dns.bySide = w.rng.IntN(3) == 0
	w.dns.lagMax = max(w.dns.lagMax, w.rng.IntN(2)*int(leaseTTL/tick))
	w.errorsIn = w.rng.IntN(2) * 10
	w.steps = 1 + w.rng.IntN(3)
	crashes := w.rng.IntN(3) > 0
	for range 1 + w.rng.IntN(5) {
		w.start()
	}
	for range 4 + w.rng.IntN(12) {
		w.disturb(crashes)
		w.run(time.Duration(w.rng.IntN([]int{3, 12, 60}[w.rng.IntN(3)])) * tick)
	}
	w.heal()
	w.dns.failing, w.dns.readyOnly, w.dns.foreign, w.errorsIn = false, false, false, 0
	for len(w.replicas) < w.config.MinReplicas+w.leaving() {
		w.start()
	}
	w.repair()
}

func (w *world) leaving() (n int) {
	for _, r := range w.replicas {
		if r.leftAt > 0 {
			n++
		}
	}
	return n
}

func (w *world) disturb(crashes bool) {
	switch event := w.rng.IntN(17); {
	case len(w.replicas) == 0 || event < 3 && len(w.replicas) < 8:
		for range 1 + w.rng.IntN(3) {
			w.start()
		}
	case event < 4:
		w.terminate(w.pick(), leaveTimeout)
	case event == 4: // the replicas are replaced all at once, or scaled to zero
		for _, r := range w.replicas {
			w.terminate(r, leaveTimeout)
		}
		for range w.rng.IntN(4) {
			w.start()
		}
	case event == 5 && crashes:
		w.crash(w.pick())
	case event == 6 && crashes: // a container restarts on its disk
		if r := w.pick(); r.leftAt == 0 {
			w.trace("%s restarts", r.disk.ID)
			w.boot(r)
		}
	case event == 7:
		w.partitioned = true
		w.dns.dropsSide = !w.dns.bySide && w.rng.IntN(2) == 0
		for _, r := range w.replicas {
			r.side = w.rng.IntN(2)
			w.trace("%s is on side %d", r.disk.ID, r.side)
		}
	case event == 8:
		w.dns.failing = w.rng.IntN(2) == 0
		w.dns.readyOnly = w.rng.IntN(2) == 0
		w.trace("discovery fails: %v; lists only ready replicas: %v", w.dns.failing, w.dns.readyOnly)
	case event == 9:
		w.heal()
	case event == 10:
		w.dns.foreign = !w.dns.foreign
	case event == 11:
		w.start().opensAt = w.now + time.Duration(w.rng.IntN(30))*second
	case event == 12 && crashes:
		w.terminate(w.pick(), 2*second)
	case event == 13:
		if r := w.pick(); !w.isPaused(r) {
			w.pause(r, time.Duration(w.rng.IntN(80))*tick)
		}
	case event == 14: // a graceful restart on its disk
		if r := w.pick(); r.leftAt == 0 && !w.isPaused(r) {
			w.trace("%s stops", r.disk.ID)
			r.pilot.with(func(s *State) { s.Stop() })
		}
	case event == 15 && crashes: // a container restarts on its disk, but in a new sandbox
		if r := w.pick(); r.leftAt == 0 {
			w.crash(r)
			w.startOn(r)
		}
	case event == 16:
		w.recoverAt(w.pick())
	}
}

func (w *world) heal() {
	w.trace("the network heals")
	w.partitioned = false
	for _, r := range w.replicas {
		r.side = 0
	}
}

// settle requires the fleet to reach its final shape, unless it needs an operator.
func (w *world) settle() {
	for calm, end := 0, w.now+120*second; calm < 3 && len(w.problems) == 0; calm++ {
		w.run(second)
		why := w.disorder()
		switch {
		case why == "":
		case w.now < end:
			calm = -1
		case w.awaitingOperator() == nil:
			w.failf("the fleet is stuck: %s", why)
		}
	}
}

func TestSimulation(t *testing.T) {
	t.Parallel()
	trace := func(string, ...any) {}
	if *histories == 1 {
		trace = t.Logf
	}
	end := *firstSeed + cmp.Or(*histories, kit.Size[uint64](300, 40))
	failures := 0
	for seed := *firstSeed; seed < end && failures < 10; seed++ {
		if problems := simulate(seed, trace); problems != nil {
			t.Errorf("-seed=%d -histories=1: %s", seed, problems[0])
			failures++
		}
	}
}

// Each of these faults leaves out one rule, and one of these histories then has a violation. If a
// change to the simulation makes `make faults` miss one, plant it by hand, and add a seed that
// TestSimulation reports with -histories=10000.
//
//fault:unlisted-self-accepted
//fault:silent-address-ignored
//fault:known-cluster-ignored
//fault:forms-before-settling
//fault:forms-with-too-few
//fault:forms-without-promises
//fault:newcomer-not-greeted
//fault:cluster-not-remembered
//fault:grants-before-established
//fault:leaves-without-consent
//fault:step-loses-quorum
//fault:silence-shrinks-voters
//fault:unstable-replica-promoted
//fault:plans-without-reports
//fault:rivals-keep-granting
//fault:loser-leases-ignored
//fault:loser-leases-not-recorded
//fault:loser-tokens-ignored
//fault:live-voter-demoted-first
//fault:shared-address-unnoticed
//fault:view-is-last-answer
//fault:unsound-replica-votes
//fault:unsound-replica-ready
//fault:leavers-keep-quorum
//fault:last-copy-is-given-up
//fault:other-clocks-ignored
//fault:survivor-deletes-its-log
//fault:older-cluster-always-wins
//fault:moved-directory-unchecked
//fault:copy-not-set-aside
//fault:end-leaves-no-record
//fault:stalled-successor-is-absent
//fault:new-leader-knows-no-successor
//fault:needed-voter-leaves-by-a-timer
//fault:farewell-only-to-the-leader
//fault:moved-voters-wait-for-the-dead
//fault:loss-without-a-successor
//fault:claim-outranks-a-quorum
func TestSimulationNeedsEveryRule(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{
		1, 7, 13, 19, 31, 33, 37, 79, 85, 87, 91, 97, 109, 115, 133,
		139, 151, 159, 181, 236, 295, 319, 416, 444, 496, 547, 757, 937, 4157, 10363, 16315,
	} {
		assert.Empty(t, simulate(seed, func(string, ...any) {}), "-seed=%d -histories=1", seed)
	}
}
