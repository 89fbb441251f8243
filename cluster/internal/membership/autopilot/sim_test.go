package autopilot

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	histories = flag.Uint64("histories", 300, "number of histories that TestSimulation runs")
	searched  = flag.Uint64("search", 10_000, "number of histories in which to look for each rule's counterexample")
	firstSeed = flag.Uint64("seed", 0, "seed of the first history; with -histories=1, its events are logged")
)

func newWorld(seed uint64, without rule, trace func(string, ...any)) *world {
	rng := rand.New(rand.NewPCG(seed, 0))
	w := &world{rng: rng, now: tick, zones: 1 + rng.IntN(3), steps: 3, faultAt: never, exposedAt: never}
	w.trace = func(format string, args ...any) { trace("%v: "+format, append([]any{w.now}, args...)...) }
	w.config = Config{
		Goal: Goal{Voters: 3 + 2*(rng.IntN(4)/3), Standbys: 2}, MinReplicas: 1, Interval: second, without: without,
	}
	w.dns = dns{lagMax: 4 * rng.IntN(3), dropsEarly: rng.IntN(2) == 0, lingering: make(map[string]time.Duration)}
	w.dns.capped = rng.IntN(4) == 0
	return w
}

// simulate runs one history, and returns its violations.
func simulate(seed uint64, without rule, trace func(string, ...any)) []string {
	w := newWorld(seed, without, trace)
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

// hostile is any sequence of starts, exits, crashes, pauses, partitions, errors of nodes, and
// faults of discovery.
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
	remedy := w.declareLost
	if w.rng.IntN(4) == 0 {
		remedy = w.replaceTwice
	}
	w.repair(remedy)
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
	switch event := w.rng.IntN(16); {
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
		if r := w.pick(); r.leftAt == 0 && !w.isPaused(r) {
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
	failures := 0
	for seed := *firstSeed; seed < *firstSeed+*histories && failures < 10; seed++ {
		if problems := simulate(seed, "", trace); problems != nil {
			t.Errorf("-seed=%d -histories=1: %s", seed, problems[0])
			failures++
		}
	}
}

// Leaving out any rule must produce a counterexample. The search starts at the seed that last was
// one.
func TestSimulationNeedsEveryRule(t *testing.T) {
	for _, test := range []struct {
		without   rule
		violation string
		seed      uint64
	}{
		{"listed itself", "has not listed it", 296},
		{"a failed lookup is no view", "has not listed it", 46},
		{"all respond", "discovered it true", 79},
		{"no known cluster", "forms a cluster next to", 97},
		{"a stable view", "cut off false", 85},
		{"enough replicas", "forms a cluster next to", 91},
		{"promises", "cut off false", 380},
		{"members greet newcomers", "cut off false", 85},
		{"remember the cluster", "whose leader it has met", 533},
		{"a new cluster waits for enough replicas", "replicas know of it", 91},
		{"leave with the leader's consent", "quorum is lost", 24},
		{"keep a quorum", "has no quorum after", 39},
		{"silence never shrinks", "fewer voters", 307},
		{"promote only stable replicas", "quorum is lost", 87},
		{"a new leader waits for reports", "quorum is lost", 444},
		{"rivals stop granting", "grants token", 547},
		{"wait for the loser's leases", "grants token", 31},
		{"remember the loser's leases", "grants token", 109},
		{"exceed the loser's tokens", "grants token", 31},
		{"remove the silent first", "quorum is lost", 271},
		{"check own addresses", "has not listed it", 19},
		{"the view unites recent answers", "discovered it true", 79},
		{"a pause is a restart", "right after a pause", 31},
		{"only sound replicas vote", "quorum is lost", 7},
		{"only sound replicas are ready", "cannot reach it", 13},
		{"hand over quickly", "quorum is lost", 1},
		{"keep the last copy", "could continue it", 13},
		{"other clocks count", "follows a wrong clock", 115},
		{"a survivor keeps its directory", "deletes its log", 319},
		{"the larger cluster wins", "the working cluster", 37},
		{"a moved directory is checked", "has two votes", 301},
		{"a copy is set aside", "still waiting", 133},
		{"an end leaves a record", "a cluster that has ended", 307},
		{"a kept log outlasts a brief leader", "the state of", 2179},
	} {
		t.Run(string(test.without), func(t *testing.T) {
			t.Parallel()
			for seed := test.seed; seed < test.seed+*searched; seed++ {
				problems := simulate(seed, test.without, func(string, ...any) {})
				if len(problems) > 0 && strings.Contains(problems[0], test.violation) {
					t.Logf("%s: seed %d: %s", test.without, seed, problems[0])
					return
				}
			}
			t.Error("no counterexample")
		})
	}
}
