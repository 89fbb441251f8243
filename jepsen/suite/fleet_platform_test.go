//go:build root

package suite_test

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/fleetbed"
)

// These events are what real platforms do to a fleet: their DNS, clocks, disks, ports and grace
// periods.

func (f fleetTrial) deployWithCachedDNS() {
	f.SetDNS(fleetbed.DNSFault{Cache: f.upTo(30 * time.Second)})
	defer f.SetDNS(fleetbed.DNSFault{})
	f.deploy()
	f.Settle()
}

func (f fleetTrial) deployWithCappedDNS() {
	f.SetDNS(fleetbed.DNSFault{Cap: len(f.Running()) - 2})
	defer f.SetDNS(fleetbed.DNSFault{})
	f.Deploy(f.Running(), 3)
	f.Settle()
}

func (f fleetTrial) startWithCappedDNS() {
	f.scale(0)
	f.SetDNS(fleetbed.DNSFault{Cap: 5})
	defer f.SetDNS(fleetbed.DNSFault{})
	f.scale(7)
}

func (f fleetTrial) deployAmongStrangers() {
	defer f.ListStrangers()()
	old := f.Running()
	foreign := f.Start(fleetbed.Spec{Foreign: true})
	f.Deploy(old, 1+f.random.IntN(3))
	f.kill(foreign)
}

// startAmongStrangers is a first rollout. No cluster can form until the old pods are gone, and they
// go only once the new ones are ready.
func (f fleetTrial) startAmongStrangers() {
	f.scale(0)
	defer f.ListStrangers()()
	f.AwaitReady(f.Add(1 + f.random.IntN(5))...)
	if cluster := f.Cluster(); cluster != "" {
		f.t.Errorf("got cluster %s; want none while a listed address does not respond", cluster)
	}
}

func (f fleetTrial) wrongClock() fleetbed.Spec {
	return fleetbed.Spec{ClockYears: []int{-5, -1, 1, 5}[f.random.IntN(4)]}
}

// joinWithWrongClock replaces all voters, so that the replica with the wrong clock gets a vote, and
// often leads.
func (f fleetTrial) joinWithWrongClock() {
	old, cluster := f.Running(), f.Cluster()
	wrong := f.Start(f.wrongClock())
	f.AwaitReady(append(f.Add(2), wrong)...)
	f.Terminate(old...)
	f.Settle()
	f.wantCluster("a wrong clock has joined", cluster)
	f.outliveClock(wrong)
}

// startWithWrongClock usually gives the wrong clock to the lowest address, which forms the cluster.
func (f fleetTrial) startWithWrongClock() {
	f.scale(0)
	wrong := f.Start(f.wrongClock())
	f.Add(2)
	f.Settle()
	f.outliveClock(wrong)
}

// outliveClock starts a new cluster, whose tokens are lower if a fast clock has raised the floor.
// The wrong clock leaves first, because the last replica's clock is the only one.
func (f fleetTrial) outliveClock(wrong *fleetbed.Replica) {
	time.Sleep(3 * time.Second)
	f.Terminate(wrong)
	f.AwaitExit()
	f.scaleToZero()
}

// fillDisk fills a voter's disk. It must lose its vote, so that the fleet survives another crash.
func (f fleetTrial) fillDisk() {
	old := f.Running()
	small := make([]*fleetbed.Replica, 4)
	for i := range small {
		small[i] = f.Start(fleetbed.Spec{Disk: f.SmallDisk()})
	}
	f.AwaitReady(small...)
	f.Terminate(old...)
	f.Settle()
	voters := f.voters()
	f.random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	full, crashing := voters[0], voters[1]
	f.Fill(full, crashing)
	f.AwaitDemotion(full)
	f.kill(crashing)
	f.Add(1)
	f.AwaitDemotion(full)
	f.kill(full)
	f.Deploy(slices.DeleteFunc(f.Running(), func(r *fleetbed.Replica) bool { return !slices.Contains(small, r) }), 2)
}

// deployWithLatePorts does not always wait for readiness, since not every platform does.
func (f fleetTrial) deployWithLatePorts() {
	for _, old := range f.Running()[:min(3, len(f.Running()))] {
		next := f.Start(fleetbed.Spec{PortLate: f.upTo(6 * time.Second), PortSilent: f.random.IntN(2) == 0})
		if f.random.IntN(2) == 0 {
			f.AwaitReady(next)
		} else {
			f.AwaitContact(next)
		}
		f.Terminate(old)
		f.Settle()
	}
}

// restartVoters restarts containers with their directories: in place, or as after a reboot, at new
// addresses.
func (f fleetTrial) restartVoters() {
	victims := f.voters()
	if f.random.IntN(2) == 0 {
		victims = victims[:1]
	}
	for _, r := range victims {
		f.kill(r)
	}
	time.Sleep(f.upTo(3 * time.Second))
	inPlace := f.random.IntN(2) == 0
	for _, r := range victims {
		spec := fleetbed.Spec{Disk: r.TakeDisk()}
		if inPlace {
			spec.AddressOf = r
		}
		f.Start(spec)
	}
}

func (f fleetTrial) copyDirectory() { f.Start(fleetbed.Spec{Disk: f.CopyDisk(f.victim())}) }

// bootOldDirectory boots a host that was switched off while it had the fleet's only replica. The
// cluster that has formed since then has more replicas, and must be the one that continues.
func (f fleetTrial) bootOldDirectory() {
	f.scale(1)
	old := f.kill(f.Running()[0])
	spec := fleetbed.Spec{Disk: old.TakeDisk()}
	if f.random.IntN(2) == 0 {
		spec.AddressOf = old
	}
	f.scale(3)
	cluster := f.Cluster()
	f.Start(spec)
	f.Settle()
	f.wantCluster("an old directory has returned", cluster)
}

func (f fleetTrial) evictOne() {
	f.Evict(f.upTo(2*time.Second), f.victim())
	f.Add(1)
}

// evictTwo is kubectl delete --force of the leader and another voter.
func (f fleetTrial) evictTwo() {
	leader := f.leader()
	followers := slices.DeleteFunc(f.voters(), func(r *fleetbed.Replica) bool { return r == leader })
	f.Evict(2*time.Second, leader, followers[f.random.IntN(len(followers))])
	time.Sleep(f.upTo(2 * time.Second))
	f.Add(2)
}
