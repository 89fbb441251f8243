package wholecluster

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

var (
	firstSeed = flag.Uint64("seed", 0, "the first history's seed; 0 is random with -histories, and otherwise fixed")
	histories = flag.Int("histories", 0, "how many histories to run; 0 is a few")
)

func TestWholeCluster(t *testing.T) {
	// The nightly tier explores. A change must not fail for a fault that only its seed has found.
	const usual = 1021 // two fleets, and five nodes, all in nearby sites
	first := cmp.Or(*firstSeed, usual)
	if *firstSeed == 0 && *histories > 0 {
		first = rand.Uint64N(1e9)
	}
	for i := range cmp.Or(*histories, kit.Size(3, 2)) {
		seed := first + uint64(i)
		p := newPlan(seed)
		if *histories == 0 && *firstSeed == 0 {
			p.steps = p.steps[:min(len(p.steps), stepsPerHistory/2)]
		}
		bubble.Run(t, fmt.Sprint("seed=", seed), func(t *testing.T) { run(t, p) })
	}
}

// The planted faults show that the checks can fail, even in a history without steps.
//
//fault:second-holder
//fault:repeated-token
//fault:lost-wakeup
//fault:fast-clock
//fault:local-lease-never-expires
func TestShortestHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { run(t, plan{shape: shapes[0], delay: time.Millisecond}) })
}

// The followers of an aborted leader do not wait for the heartbeat timeout of 700 ms. One election
// can be slow by chance.
func TestAbortNeedsNoTimeout(t *testing.T) {
	crash := event{fault: fault{"crash", (*world).crash, 500 * time.Millisecond}, atLeader: true, pause: time.Second}
	steps := slices.Repeat([]step{{calm: time.Second, events: []event{crash}}}, 8)
	bubble.Test(t, func(t *testing.T) {
		all := run(t, plan{shape: shapes[0], delay: time.Millisecond, steps: steps})
		assert.LessOrEqual(t, all.ofKind(crash.name).excessive(), 1, "slow failovers")
	})
}

// run checks a history's safety and progress, and returns what its single faults have cost.
func run(t *testing.T, p plan) costs {
	t.Log(p)
	w := newWorld(t, p)
	w.checkContent()
	for _, s := range p.steps {
		w.take(s)
		if t.Failed() {
			return w.costs
		}
	}
	w.expireLease()
	close(w.lastTurn)
	w.await("a waiter was dropped", w.clientsUnfinished)
	assert.NoError(t, w.takeErrors())
	return w.costs
}

// expireLease ensures that every history has what mutual exclusion depends on most: a lock passes
// on while its holder is running, but cannot be notified.
func (w *world) expireLease() {
	w.log.Take()
	stranded := w.quiet.lastHolder()
	w.apply(event{fault: strandedHolder, atLeader: true, pause: lockapi.DefaultTTL})
	w.await("a lease has not expired", func() error {
		if w.quiet.lastHolder() == stranded {
			return fmt.Errorf("%s is still the last holder", stranded.id)
		}
		return nil
	})
	w.recoverFrom(strandedHolder)
}

// take runs a step, and returns once the cluster has settled again.
func (w *world) take(s step) {
	w.log.Take()
	w.sleep(s.calm)
	for _, e := range s.events {
		w.apply(e)
	}
	if s.isSingle() {
		e := s.events[0]
		if e.pause > e.limit { // the cluster must not depend on the repair
			w.awaitGrant("a single fault has ended the grants")
		}
		w.recoverFrom(e.fault)
		return
	}
	if s.stop != nil {
		w.operate(s.stop)
	}
	w.repair()
	w.settle()
	w.outlastSessions()
	w.logf("settled; grants stopped for %v", w.busy.takeGap().Round(time.Millisecond))
	_ = w.takeErrors() // several faults together may cost locks
}

// recoverFrom ends a single fault, and records its cost.
func (w *world) recoverFrom(f fault) {
	w.repair()
	w.settle()
	if w.busy.longestGap() > w.plan.harmlessGap() {
		w.outlastSessions()
	}
	w.recordCost(kindOf(f), f.limit)
}

// outlastSessions waits until the sessions that a step has cost have ended, so that their errors do
// not count against the next step.
func (w *world) outlastSessions() {
	time.Sleep(w.plan.ttl())
	w.settle()
}

func (w *world) apply(e event) {
	n := w.target(e)
	w.logf("%s at %s (leader: %t), then %v", e.name, n.id, n == w.leader(), w.plan.scaled(e.pause))
	e.begin(w, n)
	w.sleep(e.pause)
}

func (w *world) target(e event) *node {
	if leader := w.leader(); e.atLeader && leader != nil {
		return leader
	}
	return w.nodes[e.node]
}

// logf adds a line to the history, with the time that the nodes' logs show.
func (w *world) logf(format string, args ...any) {
	w.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
