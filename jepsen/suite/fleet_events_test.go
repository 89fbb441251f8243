//go:build root

package suite_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/fleetbed"
)

type fleetTrial struct {
	*fleetbed.Fleet
	t      testing.TB
	random *rand.Rand
}

type fleetEvent struct {
	name    string
	sizeMin int // a crash needs three replicas
	cluster clusterFate
	do      func(fleetTrial)
}

// A clusterFate says whether the cluster, and so its stored values, must survive an event.
type clusterFate bool

const (
	survives clusterFate = true
	canEnd   clusterFate = false // the last replica can leave before a successor runs
)

func fleetEvents() []fleetEvent {
	return []fleetEvent{
		{"deploy", 1, survives, fleetTrial.deploy},
		{"rollback", 2, survives, fleetTrial.rollBack},
		{"scale", 1, survives, func(f fleetTrial) { f.scale(1 + f.random.IntN(8)) }},
		{"scale-to-zero", 1, canEnd, fleetTrial.scaleToZero},
		{"term-voters", 3, canEnd, func(f fleetTrial) { f.replace(f.voters()) }},
		{"term-all", 1, canEnd, func(f fleetTrial) { f.replace(f.Running()) }},
		{"term-successors", 3, canEnd, fleetTrial.terminateSuccessors},
		{"kill", 3, survives, func(f fleetTrial) {
			f.kill(f.victim())
			f.Add(1)
		}},
		{"kill-reuse-address", 3, survives, func(f fleetTrial) { f.Start(fleetbed.Spec{AddressOf: f.kill(f.victim())}) }},
		{"kill-in-handover", 4, survives, fleetTrial.killInHandover},
		{"crash-loop", 3, survives, fleetTrial.crashLoop},
		{"pause", 1, survives, func(f fleetTrial) { f.victim().Pause(f.upTo(14 * time.Second)) }},
		{"partition", 2, survives, fleetTrial.partition},
		{"dns-stale", 3, survives, func(f fleetTrial) { f.breakDNS(fleetbed.DNSFault{Stale: true}) }},
		{"dns-empty", 3, survives, func(f fleetTrial) { f.breakDNS(fleetbed.DNSFault{Empty: true}) }},
		{"dns-slow", 3, survives, func(f fleetTrial) { f.breakDNS(fleetbed.DNSFault{Delay: f.upTo(7 * time.Second)}) }},
		{"dns-cached", 1, survives, fleetTrial.deployWithCachedDNS},
		{"dns-capped", 6, survives, fleetTrial.deployWithCappedDNS},
		{"dns-capped-start", 1, canEnd, fleetTrial.startWithCappedDNS},
		{"dns-foreign", 1, survives, fleetTrial.deployAmongStrangers},
		{"dns-foreign-start", 1, canEnd, fleetTrial.startAmongStrangers},
		{"clock-joins", 3, canEnd, fleetTrial.joinWithWrongClock},
		{"clock-starts", 1, canEnd, fleetTrial.startWithWrongClock},
		{"disk-full", 4, survives, fleetTrial.fillDisk},
		{"port-late", 1, survives, fleetTrial.deployWithLatePorts},
		{"directory-restart", 1, survives, fleetTrial.restartVoters},
		{"directory-copied", 1, survives, fleetTrial.copyDirectory},
		{"directory-old", 1, canEnd, fleetTrial.bootOldDirectory},
		{"grace-one", 3, survives, fleetTrial.evictOne},
		{"grace-two", 3, survives, fleetTrial.evictTwo},
	}
}

// fleetEventsMatching returns the events whose names match a pattern.
func fleetEventsMatching(pattern *regexp.Regexp) []fleetEvent {
	return slices.DeleteFunc(fleetEvents(), func(e fleetEvent) bool { return !pattern.MatchString(e.name) })
}

// runFor runs the events in random order, each equally often, and starts none after that time.
func (f fleetTrial) runFor(lasts time.Duration, events []fleetEvent) {
	for i, began := 0, time.Now(); time.Since(began) < lasts; i = (i + 1) % len(events) {
		if i == 0 {
			f.random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
		}
		f.run(events[i])
	}
}

// runEach runs each event once, in random order.
func (f fleetTrial) runEach(events []fleetEvent) {
	for _, i := range f.random.Perm(len(events)) {
		f.run(events[i])
	}
}

func (f fleetTrial) run(e fleetEvent) {
	f.scale(max(e.sizeMin, len(f.Running())))
	before, since, began := len(f.Running()), history.HostClock(), time.Now()
	defer func() {
		impact := f.ImpactSince(since)
		f.t.Logf("%s %s, %d -> %d replicas, for %.1f s: stall of %.2f s (%v), %d locks lost, failed to leave: %v",
			began.Format(time.TimeOnly), e.name, before, len(f.Running()), time.Since(began).Seconds(),
			impact.Stall.Seconds(), impact.Worst, impact.Losses, impact.Failed)
	}()
	cluster := f.Cluster()
	e.do(f)
	f.Settle()
	if e.cluster == survives {
		f.wantCluster(e.name, cluster)
	}
}

func (f fleetTrial) wantCluster(after, want string) {
	if got := f.Cluster(); got != want {
		f.t.Errorf("after %s: got cluster %s; want cluster %s to survive", after, got, want)
	}
}

func (f fleetTrial) upTo(d time.Duration) time.Duration {
	return time.Duration(f.random.Int64N(int64(d)))
}

func (f fleetTrial) scale(size int) {
	f.Scale(size, f.random.Shuffle)
	f.Settle()
}

// voters returns the voters according to the leader, since the other replicas learn of them later.
func (f fleetTrial) voters() []*fleetbed.Replica {
	voters := f.leader().State().Voters
	return slices.DeleteFunc(f.Running(), func(r *fleetbed.Replica) bool {
		_, votes := voters[r.State().ID]
		return !votes
	})
}

// leader returns the leader, or any replica during an election.
func (f fleetTrial) leader() *fleetbed.Replica {
	running := f.Running()
	return running[max(0, slices.IndexFunc(running, func(r *fleetbed.Replica) bool { return r.State().Leader }))]
}

// victim returns the leader in at least half of all calls.
func (f fleetTrial) victim() *fleetbed.Replica {
	if running := f.Running(); f.random.IntN(2) == 0 {
		return running[f.random.IntN(len(running))]
	}
	return f.leader()
}

func (f fleetTrial) kill(r *fleetbed.Replica) *fleetbed.Replica {
	f.Kill(r, f.random.IntN(2) == 0)
	return r
}

// replace terminates replicas together, and starts their successors up to a second later.
func (f fleetTrial) replace(old []*fleetbed.Replica) {
	f.Terminate(old...)
	time.Sleep(f.upTo(time.Second))
	f.Add(len(old))
}

func (f fleetTrial) deploy() { f.Deploy(f.Running(), 1+f.random.IntN(3)) }

func (f fleetTrial) rollBack() {
	old := f.Running()
	half := len(old) / 2
	f.Deploy(old[:half], 1)
	f.Deploy(f.Running()[len(old)-half:], 1)
}

func (f fleetTrial) scaleToZero() {
	f.scale(0)
	f.Add(1 + f.random.IntN(5))
}

// terminateSuccessors terminates the voters, and then the replicas that are taking their votes.
func (f fleetTrial) terminateSuccessors() {
	successors := f.Add(3)
	f.AwaitReady(successors...)
	f.Terminate(f.voters()...)
	time.Sleep(f.upTo(4 * time.Second))
	f.replace(f.Running())
}

func (f fleetTrial) killInHandover() {
	leader := f.leader()
	f.Terminate(leader)
	time.Sleep(f.upTo(30 * time.Millisecond))
	f.kill(leader)
	f.Add(1)
}

// crashLoop adds a new identity every few seconds, at one address or at many.
func (f fleetTrial) crashLoop() {
	r, reuse := f.Add(1)[0], f.random.IntN(2) == 0
	for range 5 {
		time.Sleep(f.upTo(3 * time.Second))
		f.kill(r)
		if reuse {
			r = f.Start(fleetbed.Spec{AddressOf: r})
		} else {
			r = f.Add(1)[0]
		}
	}
	f.kill(r)
}

func (f fleetTrial) partition() {
	group := []*fleetbed.Replica{f.victim()}
	for _, r := range f.Running() {
		if f.random.IntN(4) == 0 {
			group = append(group, r)
		}
	}
	defer f.Partition(group)()
	time.Sleep(f.upTo(14 * time.Second))
}

// breakDNS replaces a replica while the name server fails, for longer than forming a cluster takes.
func (f fleetTrial) breakDNS(fault fleetbed.DNSFault) {
	f.SetDNS(fault)
	defer f.SetDNS(fleetbed.DNSFault{})
	f.replace([]*fleetbed.Replica{f.victim()})
	time.Sleep(8 * time.Second)
}
