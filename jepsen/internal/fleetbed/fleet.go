//go:build linux

// Package fleetbed runs a fleet of real processes as an orchestrator would. Each replica has its
// own address and an empty disk, and finds the others through a DNS server. An address without a
// replica drops packets. The replicas are the program clients/fleetreplica.
//
// A Fleet has an orchestrator's commands, and a Trial combines them into events and checks the
// outcome. Neither is safe for concurrent use. The package needs Linux and root.
package fleetbed

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/test/kit/netns"
)

const (
	hostCount = 80 // enough for 50 replicas and a surge; later replicas reuse addresses
	voters    = 3  // the default of fleet.Config
	port      = 7600
)

// Options configure a Fleet.
type Options struct {
	Program string // the path of fleetreplica
	Dir     string // an existing directory for the replicas' logs
	Scratch string // an empty directory for disks and journals, which the caller removes after Close
	Idle    bool   // the replicas take no locks
}

// A Fleet is a network, its name server and the replicas on it. Commands that do not wait, such as
// Start, return no error. If one fails, every later wait returns its error.
type Fleet struct {
	options Options
	key     string
	network *netns.Network
	names   *nameServer
	up      sync.Map      // the *netns.Hosts that send and receive packets
	hosts   []*netns.Host // for replicas, the least recently used first
	all     []*Replica    // that have ever been started
	disks   []*Disk       // that have ever been created
	failed  error         // of the commands
}

// New returns a fleet without replicas. The caller must call Close.
func New(o Options) (_ *Fleet, err error) {
	f := &Fleet{options: o, key: rand.Text() + rand.Text()}
	if f.network, err = netns.NewNetwork(hostCount); err != nil {
		return nil, err
	}
	if f.names, err = startNameServer(f.network.Hosts[0]); err != nil {
		return nil, errors.Join(err, f.network.Close())
	}
	renice(-networkLead)
	f.hosts = slices.Clone(f.network.Hosts[1:])
	f.up.Store(f.network.Hosts[0], true)
	f.network.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Drop: !f.isUp(p.From) || !f.isUp(p.To)}
	})
	return f, nil
}

// Close kills the replicas, and removes their disks and the network. It keeps the logs.
func (f *Fleet) Close() error {
	defer renice(0)
	err := errors.Join(f.names.Close(), f.network.Close())
	for _, r := range f.all {
		<-r.exited
	}
	for _, d := range f.disks {
		err = errors.Join(err, d.discard())
	}
	return err
}

// holdsFile is where all replicas append their holds of the contended locks.
func (f *Fleet) holdsFile() string { return filepath.Join(f.options.Scratch, "holds.jsonl") }

func (f *Fleet) isUp(host *netns.Host) bool {
	_, up := f.up.Load(host)
	return up
}

// Running returns the replicas that have been neither terminated nor killed, the oldest first.
func (f *Fleet) Running() []*Replica {
	return slices.DeleteFunc(slices.Clone(f.all), func(r *Replica) bool { return r.stoppedAt != 0 })
}

// Add starts n replicas at unused addresses, and does not wait for them.
func (f *Fleet) Add(n int) (added []*Replica) {
	for range n {
		added = append(added, f.Start(Spec{}))
	}
	return added
}

// unusedHost returns the host that has been unused for longest, and marks it as recently used.
func (f *Fleet) unusedHost() *netns.Host {
	host := f.hosts[slices.IndexFunc(f.hosts, func(h *netns.Host) bool { return !f.isUp(h) })]
	f.markUsed(host)
	return host
}

func (f *Fleet) markUsed(host *netns.Host) {
	f.hosts = append(slices.DeleteFunc(f.hosts, func(h *netns.Host) bool { return h == host }), host)
}

// Scale adds replicas, or terminates those that come first in the order that shuffle creates, all
// together.
func (f *Fleet) Scale(size int, shuffle func(n int, swap func(i, j int))) error {
	running := f.Running()
	shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	if err := f.AwaitReady(f.Add(size - len(running))...); err != nil {
		return err
	}
	f.Terminate(running[:max(0, len(running)-size)]...)
	return f.AwaitExit()
}

// Deploy replaces the replicas as a Kubernetes Deployment does, surge at a time. An old replica
// gets SIGTERM when a new one is ready, and the next new one starts without waiting for its exit.
func (f *Fleet) Deploy(old []*Replica, surge int) error {
	for batch := range slices.Chunk(old, surge) {
		if err := f.AwaitReady(f.Add(len(batch))...); err != nil {
			return err
		}
		f.Terminate(batch...)
	}
	return f.AwaitExit()
}

// Partition drops the packets between a group and the other replicas. All still reach DNS.
func (f *Fleet) Partition(group []*Replica) (heal func()) {
	inside, names := make(map[*netns.Host]bool), f.network.Hosts[0]
	for _, r := range group {
		inside[r.host] = true
	}
	return f.network.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Drop: inside[p.From] != inside[p.To] && p.From != names && p.To != names}
	})
}
