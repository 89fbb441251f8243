package wholecluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// stepsPerHistory gives most pairs of nodes a past in which one has led and the other restarted.
// Under -short, a history has only its first few steps.
const stepsPerHistory = 48

// A plan is everything that a seed determines.
type plan struct {
	shape
	seed  uint64
	delay time.Duration // one-way, between any two hosts
	// distance is added to the delay between nodes in different sites. Clients are near all nodes.
	distance time.Duration
	steps    []step
}

// A shape is a kind of cluster.
type shape struct {
	fleet         bool
	leaves        bool // a replica that is stopped leaves the fleet, and returns empty
	named         bool // nodes advertise names, and a fleet discovers them by one
	nodes, voters int
	store         cluster.LogStore
	sites         string // a letter per node; if empty, each node has a site of its own
}

// shapes take turns, so that any two consecutive seeds include a fixed cluster and a fleet.
var shapes = []shape{
	{nodes: 3, voters: 3, store: cluster.LogStoreWAL},
	{nodes: 3, voters: 3, fleet: true},
	{nodes: 5, voters: 5, store: cluster.LogStoreWAL, named: true, sites: "aabbc"},
	{nodes: 4, voters: 3, fleet: true, named: true}, // with a standby
	{nodes: 3, voters: 3, store: cluster.LogStoreBoltDB},
	{nodes: 6, voters: 3, fleet: true, leaves: true, sites: "aabbcc"}, // with two, and a spare
}

// A step begins on a settled cluster. Its events happen in turn, and their faults end together.
type step struct {
	calm   time.Duration // before the first event
	events []event
	stop   *plannedStop // after the last event; or nil
}

func (s step) isSingle() bool { return len(s.events) == 1 && s.stop == nil }

// An event is a fault at a node.
type event struct {
	fault
	node     int
	atLeader bool          // instead, if there is a leader
	pause    time.Duration // until the next event, or the end of the step
}

func newPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{
		shape: shapes[seed%uint64(len(shapes))],
		seed:  seed,
		delay: pick(r, 100*time.Microsecond, time.Millisecond, 5*time.Millisecond),
	}
	p.distance = pick(rand.New(rand.NewPCG(seed, 2)), distances...)
	// Distance makes each step longer, and so more costly.
	for range time.Duration(kit.Size(stepsPerHistory, 8)) * time.Second / p.scaled(time.Second) {
		p.steps = append(p.steps, newStep(r, p.shape))
	}
	return p
}

// newStep returns a step whose times are for the default heartbeat timeout; see plan.scaled.
func newStep(r *rand.Rand, of shape) step {
	nodes, grayFaults := of.nodes, of.grayFaults()
	s := step{calm: upTo(r, time.Second)}
	newEvent := func(from []fault, pause time.Duration) event {
		return event{fault: pick(r, from...), node: r.IntN(nodes), atLeader: r.IntN(2) == 0, pause: pause}
	}
	add := func(from []fault, pause time.Duration) { s.events = append(s.events, newEvent(from, pause)) }
	all := slices.Concat(announcedFaults, silentFaults, grayFaults)
	switch percent := r.IntN(100); {
	case percent < 10: // a part works badly, and no recent stall has made the leader patient
		s.calm += stallTrial
		add(grayFaults, mtuLimit+time.Second+upTo(r, lockapi.DefaultTTL))
	case percent < 15: // an operator who is unaware of that wants to stop a node
		add(grayFaults, upTo(r, time.Second))
		if r.IntN(2) == 0 {
			add(slices.Concat(grayFaults, []fault{processCrash, wrongMTUEverywhere}), 0)
		}
		s.stop = &plannedStop{newEvent([]fault{gracefulStop, processCrash}, lockapi.DefaultTTL), r.IntN(nodes)}
	case percent < 50: // the routine that makes a past
		add(announcedFaults, upTo(r, time.Second))
	case percent < 58: // it ends while the cluster reacts
		add(silentFaults, upTo(r, 2*time.Second))
	case percent < 80: // it outlasts its limit
		add(silentFaults, silentLimit+time.Second)
	case percent < 90: // a lease can expire, and a fleet replaces the node
		add(slices.Concat(announcedFaults, silentFaults), lockapi.DefaultTTL+upTo(r, lockapi.DefaultTTL))
	default:
		for range 2 + r.IntN(3) {
			add(all, upTo(r, pick(r, time.Second, lockapi.DefaultTTL)))
		}
	}
	return s
}

func (p plan) String() string {
	apart := fmt.Sprint(p.delay, " apart")
	if p.distance > 0 {
		apart += fmt.Sprintf(", and %v more between sites", p.distance)
	}
	if p.fleet {
		return fmt.Sprintf("a fleet of %d replicas, %s", p.nodes, apart)
	}
	return fmt.Sprintf("%d fixed nodes, %s, with the log store %s", p.nodes, apart, p.store)
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func upTo(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit))).Round(time.Millisecond)
}
