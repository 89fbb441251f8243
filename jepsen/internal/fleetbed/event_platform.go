//go:build linux

package fleetbed

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// platformEvents are what real platforms do to a fleet with their DNS, disks and ports.
func platformEvents() []Event {
	return []Event{
		{"dns-stale", 3, survives, (*Trial).freezeDNS, "a replica is replaced while DNS lists the old ones"},
		{"dns-empty", 3, survives, (*Trial).emptyDNS, "a replica is replaced while DNS lists none"},
		{"dns-slow", 3, survives, (*Trial).slowDNS, "a replica is replaced while DNS takes up to 7 s"},
		{"dns-cached", 1, survives, (*Trial).deployWithCachedDNS, "a deployment, while DNS is cached for up to 30 s"},
		{"dns-capped", 6, survives, (*Trial).deployWithCappedDNS, "a deployment, while DNS omits some replicas"},
		{"dns-capped-start", 1, canEnd, (*Trial).startWithCappedDNS, "seven replicas start, and DNS lists five"},
		{"dns-foreign", 1, survives, (*Trial).deployAmongStrangers, "a deployment, while DNS also lists strangers"},
		{"dns-foreign-start", 1, canEnd, (*Trial).startAmongStrangers, "a fleet starts, while DNS also lists strangers"},
		{"disk-full", 4, survives, (*Trial).fillDisk, "a voter's disk fills up, and another voter crashes"},
		{"port-late", 1, survives, (*Trial).deployWithLatePorts, "a deployment whose replicas are unreachable at first"},
		{"directory-restart", 1, survives, (*Trial).restartVoters, "voters are killed, and restart with their disks"},
		{"directory-copied", 1, survives, (*Trial).copyDirectory, "a replica starts with a copy of another one's disk"},
		{"directory-old", 1, canEnd, (*Trial).bootOldDirectory, "a replica starts with a disk from an earlier cluster"},
	}
}

func (t *Trial) freezeDNS() error { return t.breakDNS(DNSFault{Stale: true}) }

func (t *Trial) emptyDNS() error { return t.breakDNS(DNSFault{Empty: true}) }

func (t *Trial) slowDNS() error { return t.breakDNS(DNSFault{Delay: t.upTo(7 * time.Second)}) }

// breakDNS replaces a replica while the name server fails. That lasts until a cluster that the new
// replica had formed by mistake would grant locks, which is one TTL after its start.
func (t *Trial) breakDNS(fault DNSFault) error {
	t.SetDNS(fault)
	defer t.SetDNS(DNSFault{})
	t.replace(t.victim())
	t.endure(backend.DefaultTTL + 4*time.Second)
	return nil
}

func (t *Trial) deployWithCachedDNS() error {
	t.SetDNS(DNSFault{Cache: t.upTo(30 * time.Second)})
	defer t.SetDNS(DNSFault{})
	if err := t.deploy(); err != nil {
		return err
	}
	return t.Settle()
}

func (t *Trial) deployWithCappedDNS() error {
	t.SetDNS(DNSFault{Cap: len(t.Running()) - 2})
	defer t.SetDNS(DNSFault{})
	if err := t.Deploy(t.Running(), 3); err != nil {
		return err
	}
	return t.Settle()
}

func (t *Trial) startWithCappedDNS() error {
	if err := t.scale(0); err != nil {
		return err
	}
	t.SetDNS(DNSFault{Cap: 5})
	defer t.SetDNS(DNSFault{})
	return t.scale(7)
}

func (t *Trial) deployAmongStrangers() error {
	defer t.ListStrangers()()
	old := t.Running()
	foreign := t.Start(Spec{Foreign: true})
	defer t.kill(foreign)
	return t.Deploy(old, 1+t.random.IntN(3))
}

// startAmongStrangers is a first rollout. No cluster can form until the old pods are gone, and they
// go only once the new ones are ready.
func (t *Trial) startAmongStrangers() error {
	if err := t.scale(0); err != nil {
		return err
	}
	defer t.ListStrangers()()
	if err := t.AwaitReady(t.Add(1 + t.random.IntN(5))...); err != nil {
		return err
	}
	if cluster := t.Cluster(); cluster != "" {
		t.violate("cluster %s formed while a listed address did not respond", cluster)
	}
	return nil
}

// fillDisk fills a voter's disk. It must lose its vote, so that the fleet survives another crash.
func (t *Trial) fillDisk() error {
	small, err := t.moveToSmallDisks()
	if err != nil {
		return err
	}
	voters := t.voters()
	if len(voters) < 2 {
		return errNoEffect
	}
	t.random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	full, crashing := voters[0], voters[1]
	t.disturbed = []*Replica{full}
	if err := t.Fill(full, crashing); err != nil {
		return err
	}
	if err := t.AwaitDemotion(full); err != nil {
		return err
	}
	t.kill(crashing)
	t.Add(1)
	if err := t.AwaitDemotion(full); err != nil {
		return err
	}
	t.kill(full)
	return t.Deploy(slices.DeleteFunc(t.Running(), func(r *Replica) bool { return !slices.Contains(small, r) }), 2)
}

// moveToSmallDisks replaces all replicas by four whose disks can be filled.
func (t *Trial) moveToSmallDisks() (small []*Replica, err error) {
	old := t.Running()
	for range 4 {
		disk, err := t.SmallDisk()
		if err != nil {
			return nil, err
		}
		small = append(small, t.Start(Spec{Disk: disk}))
	}
	return small, t.handOver(old, small)
}

// handOver terminates the old replicas once the next ones are ready, and waits until those settle.
func (t *Trial) handOver(old, next []*Replica) error {
	if err := t.AwaitReady(next...); err != nil {
		return err
	}
	t.Terminate(old...)
	return t.Settle()
}

// deployWithLatePorts does not always wait for readiness, since not every platform does.
func (t *Trial) deployWithLatePorts() (err error) {
	for _, old := range t.Running()[:min(3, len(t.Running()))] {
		next := t.Start(Spec{PortLate: t.upTo(6 * time.Second), PortSilent: t.random.IntN(2) == 0})
		if t.random.IntN(2) == 0 {
			err = t.AwaitReady(next)
		} else {
			err = t.AwaitContact(next)
		}
		if err != nil {
			return err
		}
		t.Terminate(old)
		if err := t.Settle(); err != nil {
			return err
		}
	}
	return nil
}

// restartVoters restarts containers with their directories: in place, or as after a reboot, at new
// addresses.
func (t *Trial) restartVoters() error {
	victims := t.voters()
	if t.random.IntN(2) == 0 {
		victims = victims[:min(1, len(victims))]
	}
	for _, r := range victims {
		t.kill(r)
	}
	time.Sleep(t.upTo(3 * time.Second))
	inPlace := t.random.IntN(2) == 0
	for _, r := range victims {
		spec := Spec{Disk: r.TakeDisk()}
		if inPlace {
			spec.AddressOf = r
		}
		t.Start(spec)
	}
	return nil
}

func (t *Trial) copyDirectory() error {
	disk, err := t.CopyDisk(t.victim())
	if err != nil {
		return err
	}
	t.disturbed = []*Replica{t.Start(Spec{Disk: disk})}
	return nil
}

// bootOldDirectory boots a host that was switched off while it had the fleet's only replica. The
// cluster that has formed since then has more replicas, and must be the one that continues.
func (t *Trial) bootOldDirectory() error {
	if err := t.scale(1); err != nil {
		return err
	}
	old := t.kill(t.Running()[0])
	spec := Spec{Disk: old.TakeDisk()}
	if t.random.IntN(2) == 0 {
		spec.AddressOf = old
	}
	if err := t.scale(3); err != nil {
		return err
	}
	cluster := t.Cluster()
	t.Start(spec)
	if err := t.Settle(); err != nil {
		return err
	}
	t.wantCluster("an old directory had returned", cluster)
	return nil
}
