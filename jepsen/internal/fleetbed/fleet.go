// Package fleetbed runs a fleet of real processes as an orchestrator would. Each replica has its
// own address and an empty disk, and finds the others through a DNS server. An address without a
// replica drops packets. The replicas are the program clients/fleetreplica.
//
// A Fleet reports problems to its test, so only the test's goroutine must call it.
package fleetbed

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const (
	hostCount = 80 // enough for 50 replicas and a surge; later replicas reuse addresses
	voters    = 3  // the default of fleet.Config
	port      = 7600
	// stuckAfter is when a wait fails. It is far above any delay of a fleet that works.
	stuckAfter = 90 * time.Second
)

// Options configure a Fleet.
type Options struct {
	Program string // the path of fleetreplica
	Dir     string // for logs, journals and disks
	Idle    bool   // the replicas take no locks
}

// A Fleet is a network, its name server and the replicas on it.
type Fleet struct {
	t       testing.TB
	options Options
	key     string
	network *netns.Network
	names   *nameServer
	up      sync.Map      // the *netns.Hosts that send and receive packets
	hosts   []*netns.Host // for replicas, the least recently used first
	all     []*Replica    // that have ever been started
}

// New returns a fleet without replicas, which ends with the test.
func New(t testing.TB, o Options) *Fleet {
	t.Helper()
	f := &Fleet{t: t, options: o, key: rand.Text() + rand.Text()}
	require.NoError(t, os.RemoveAll(f.leases()))
	require.NoError(t, os.MkdirAll(f.leases(), 0o700))
	var err error
	f.network, err = netns.NewNetwork(hostCount)
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, f.network.Close())
		for _, r := range f.all {
			<-r.exited
			assert.NoError(t, r.discardDisk())
		}
	})
	f.favorNetwork()
	f.names, err = startNameServer(f.network.Hosts[0])
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, f.names.Close()) })
	f.hosts = slices.Clone(f.network.Hosts[1:])
	f.up.Store(f.network.Hosts[0], true)
	f.network.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Drop: !f.isUp(p.From) || !f.isUp(p.To)}
	})
	return f
}

func (f *Fleet) leases() string { return filepath.Join(f.options.Dir, "leases") }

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
func (f *Fleet) Scale(size int, shuffle func(n int, swap func(i, j int))) {
	running := f.Running()
	shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	f.AwaitReady(f.Add(size - len(running))...)
	f.Terminate(running[:max(0, len(running)-size)]...)
	f.AwaitExit()
}

// Deploy replaces the replicas as a Kubernetes Deployment does, surge at a time. An old replica
// gets SIGTERM when a new one is ready, and the next new one starts without waiting for its exit.
func (f *Fleet) Deploy(old []*Replica, surge int) {
	for batch := range slices.Chunk(old, surge) {
		f.AwaitReady(f.Add(len(batch))...)
		f.Terminate(batch...)
	}
	f.AwaitExit()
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

// await polls obstacle until it returns "". It fails the test if a running replica exits, unless
// its disk is full.
func (f *Fleet) await(obstacle func() string) {
	f.t.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		for _, r := range f.Running() {
			if r.hasExited() && !r.full {
				f.t.Fatalf("%v has exited on its own: %v", r, r.err)
			}
		}
		why := obstacle()
		if why == "" {
			return
		}
		if time.Since(began) > stuckAfter {
			f.t.Fatalf("the fleet is stuck: %s", why)
		}
	}
}

// AwaitReady waits until the replicas are ready, which does not mean that they have a cluster.
func (f *Fleet) AwaitReady(replicas ...*Replica) {
	f.t.Helper()
	f.await(func() string {
		if i := slices.IndexFunc(replicas, func(r *Replica) bool { return !r.State().Ready }); i >= 0 {
			return fmt.Sprintf("%v is not ready", replicas[i])
		}
		return ""
	})
}

// AwaitContact waits until a replica has heard of a cluster, and so has reported to it.
func (f *Fleet) AwaitContact(r *Replica) {
	f.t.Helper()
	f.await(func() string {
		if r.State().Cluster == "" {
			return fmt.Sprintf("%v knows of no cluster", r)
		}
		return ""
	})
}

// AwaitExit waits until only running replicas are left, and discards the other replicas' disks.
func (f *Fleet) AwaitExit() {
	f.t.Helper()
	f.await(func() string {
		if i := slices.IndexFunc(f.all, func(r *Replica) bool { return r.stoppedAt != 0 && !r.hasExited() }); i >= 0 {
			return fmt.Sprintf("%v has not exited", f.all[i])
		}
		return ""
	})
	for _, r := range f.all {
		if r.stoppedAt != 0 {
			require.NoError(f.t, r.discardDisk())
		}
	}
}

// Settle waits until every replica has been granted a lock again, and the fleet has all the voters
// that its size allows. With three or more replicas, it then tolerates a crash.
func (f *Fleet) Settle() {
	f.t.Helper()
	f.AwaitExit()
	since, running := history.HostClock(), f.Running()
	f.await(func() string {
		for _, r := range running {
			if s := r.State(); s.At < since || !s.Granted {
				return fmt.Sprintf("%v is granted no lock", r)
			}
		}
		return votersObstacle(running)
	})
}

// Cluster returns the ID of the cluster that has last granted a lock to the oldest running replica,
// or "" if there is none.
func (f *Fleet) Cluster() string {
	for _, r := range f.Running() {
		for _, s := range slices.Backward(r.journal()) {
			if s.Granted && s.Cluster != "" {
				return s.Cluster
			}
		}
	}
	return ""
}

// AwaitDemotion waits until a leader has all its voters without a replica.
func (f *Fleet) AwaitDemotion(r *Replica) {
	f.t.Helper()
	others := slices.DeleteFunc(f.Running(), func(other *Replica) bool { return other == r })
	f.await(func() string { return votersObstacle(others) })
}

func votersObstacle(running []*Replica) string {
	if len(running) == 0 {
		return ""
	}
	var members map[string]bool
	for _, r := range running {
		if s := r.State(); s.Leader {
			members = s.Voters
		}
	}
	alive, wanted := 0, voters
	for _, r := range running {
		if members[r.State().ID] {
			alive++
		}
	}
	if len(running) < voters {
		wanted = 1
	}
	if alive != wanted || len(members) != wanted {
		return fmt.Sprintf("the voters are %v, of which %d run; want %d", members, alive, wanted)
	}
	return ""
}
