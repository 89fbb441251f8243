// Package nemesis is the catalog of the network and process faults that apply to any service.
// Package testbed injects all of them into lockd, and package blackbox some into other services.
// Each adds the faults that need more than a Cluster, such as membership changes or backups.
package nemesis

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A Cluster is what faults act on. The hosts that are not servers run clients.
type Cluster struct {
	Network *netns.Network
	Servers []*netns.Host

	// Kill and Pause act on the servers' processes.
	Kill, Pause func(servers []*netns.Host) Undo
	// Delay returns a packet delay that suits the service's timeouts. It is called once per host.
	Delay func() time.Duration
	// Down, if not nil, reports whether a host's process is dead or paused.
	Down func(*netns.Host) bool
}

// An Undo ends a fault.
type Undo = func() error

// A Target says which hosts a fault hits. The caller selects them, because only it knows the roles.
type Target int

// Targets.
const (
	_ Target = iota
	Leader
	Follower
	AnyServer
	Majority
	AllServers
	Holder // the client that holds the lock
)

// A Fault is one kind of failure.
type Fault struct {
	Name   string
	Target Target
	// Inject begins the fault on the hosts that Target selects. Faults can overlap. It returns nil
	// and does nothing if the fault cannot act, because Cluster.Down reports too many hosts.
	Inject      func(c *Cluster, hit []*netns.Host) Undo
	Description string
}

// ProcessFaults returns the faults that kill or pause servers.
func ProcessFaults() []Fault {
	return []Fault{
		{"leader-kill", Leader, kill, "the leader is killed, and restarts"},
		{"follower-kill", Follower, kill, "a follower is killed, and restarts"},
		{"majority-kill", Majority, kill, "a majority of the servers are killed, and restart"},
		{"all-kill", AllServers, kill, "all servers are killed, and restart"},
		{"leader-pause", Leader, pause, "the leader is paused"},
		{"follower-pause", Follower, pause, "a follower is paused"},
		{"all-pause", AllServers, pause, "all servers are paused"},
	}
}

// LargePacketLoss is the name of a fault that acts only if the service sends a large message.
const LargePacketLoss = "large-packet-loss"

// NetworkFaults returns the faults that drop or delay packets, or reset connections.
func NetworkFaults() []Fault {
	return []Fault{
		{"leader-partition", Leader, drop(100, withPeers), "the leader is partitioned from its peers, not from clients"},
		{"server-partition", AnyServer, drop(100, withPeers), "a server is partitioned from its peers, not from clients"},
		{"leader-isolation", Leader, drop(100, bothWays), "the leader is partitioned from its peers and from clients"},
		{"server-isolation", AnyServer, drop(100, bothWays), "a server is partitioned from its peers and from clients"},
		{"leader-inbound-loss", Leader, drop(100, fromPeers), "the peers' packets to the leader are lost"},
		{"leader-outbound-loss", Leader, drop(100, toPeers), "the leader's packets to its peers are lost"},
		{"one-way-loss", Leader, drop(100, inbound), "all packets to the leader are lost, but its own arrive"},
		{"bridge-partition", AnyServer, drop(100, withNext), "two servers reach all others, but not each other"},
		{"ring-partition", AllServers, drop(100, fromNext), "each server receives nothing from the next"},
		{"full-partition", AllServers, drop(100, withPeers), "no server reaches another"},
		{"packet-loss", AllServers, drop(20, bothWays), "a fifth of all packets are lost"},
		{"peer-packet-loss", AllServers, drop(50, withPeers), "half of the packets between servers are lost"},
		{LargePacketLoss, Leader, dropLarge,
			"large packets between the leader and its peers are lost, as with a wrong MTU, but heartbeats arrive"},
		{"leader-unreachable", Leader, drop(100, fromClients), "the clients' packets to the leader are lost"},
		{"client-partition", Holder, drop(100, bothWays), "all packets from and to the holder are lost"},
		{"peer-resets", AllServers, reject(30, withPeers), "30% of the packets between servers get a reset"},
		{"client-resets", AllServers, reject(5, fromClients), "5% of the clients' packets get a reset"},
		{"broken-connection", Holder, breakConnections,
			"the holder's connections are reset at both ends, as when a proxy restarts"},
		{"lost-response", AllServers, loseResponses,
			"a third of the servers' responses are lost, each together with its connection"},
		{"delay", AllServers, delay, "all packets between hosts are delayed"},
	}
}

// Named returns the fault with a name, and panics if there is none.
func Named(name string) Fault {
	for _, f := range slices.Concat(ProcessFaults(), NetworkFaults()) {
		if f.Name == name {
			return f
		}
	}
	panic("nemesis: no fault " + name)
}

func kill(c *Cluster, hit []*netns.Host) Undo  { return c.Kill(hit) }
func pause(c *Cluster, hit []*netns.Host) Undo { return c.Pause(hit) }
