package blackbox

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/driver"
	"github.com/lockd-io/lockd/jepsen/hosts"
)

// A Fault is one kind of failure. Its durations are relative to the TTL, so that it is the same
// for every service.
type Fault struct {
	Name        string
	Description string
	// SameAs names the fault that is identical to this one unless there are several servers.
	SameAs string

	layer   layer
	prepare func(*run, context.Context) error        // optional; runs before each round
	inject  func(*run, context.Context, round) error // returns once the fault has ended
}

// A layer is what a fault acts on.
type layer int

const (
	_         layer = iota
	onClients       // needs no root, and gives the service no excuse to drop a running client's lock
	onServers       // their processes or their network
	onDisks
	onClocks
)

// Faults returns all faults. The first is the control, which injects nothing.
func Faults() []Fault {
	return []Fault{
		{Name: "none", layer: onClients, inject: (*run).idle,
			Description: "no fault; some holds last for several TTLs"},
		{Name: "client-pause", layer: onClients, inject: (*run).pauseClient,
			Description: "the holder is paused during an update, until another client has the lock or for three TTLs"},
		{Name: "client-partition", layer: onServers, inject: (*run).partitionClient,
			Description: "all packets from and to the holder are lost"},
		{Name: "broken-connection", layer: onServers, inject: (*run).breakConnections,
			Description: "the holder's connections are reset at both ends, as when a proxy restarts"},
		{Name: "lost-response", layer: onServers, inject: (*run).loseResponses,
			Description: "a third of the servers' responses are lost, each together with its connection"},
		{Name: "delay", layer: onServers, inject: (*run).delayPackets,
			Description: "all packets between hosts are delayed by 3% to 20% of the TTL"},
		{Name: "one-way-loss", layer: onServers, inject: (*run).deafenServer,
			Description: "all packets to the leader are lost, but its own arrive"},
		{Name: "leader-kill", SameAs: "all-kill", layer: onServers, inject: onTarget((*run).killServers),
			Description: "the leader is killed, and restarts"},
		{Name: "all-kill", layer: onServers, inject: onAll((*run).killServers),
			Description: "all servers are killed, and restart"},
		{Name: "power-failure", layer: onServers, prepare: (*run).syncDisks, inject: onAll((*run).failPower),
			Description: "all servers are killed, lose what they have not fsynced, and restart"},
		{Name: "leader-pause", layer: onServers, inject: onTarget((*run).pauseServers),
			Description: "the leader is paused"},
		{Name: "leader-clock", SameAs: "all-clocks", layer: onClocks, inject: onTarget((*run).stepClocks),
			Description: "the leader's wall clock jumps forward by a minute, and later back"},
		{Name: "all-clocks", layer: onClocks, inject: onAll((*run).stepClocks),
			Description: "all servers' wall clocks jump forward by a minute, and later back"},
		{Name: "full-disk", layer: onDisks, inject: onAll((*run).fillDisks),
			Description: "all servers' disks are full"},
		{Name: "slow-disk", layer: onDisks, inject: onTarget((*run).slowDisks),
			Description: "each write to the leader's disk waits for up to 10% to 100% of the TTL"},
		{Name: "restore", layer: onServers, prepare: (*run).backUp, inject: onAll((*run).restore),
			Description: "all servers are killed, and restart from a backup that is a few holds old"},
	}
}

// Inapplicable returns the reason that the fault does not apply to a service, or "" if it does.
func (f Fault) Inapplicable(s driver.Service) string {
	switch {
	case s.Servers == 0 && f.layer == onServers:
		return "no server"
	case s.Servers <= 1 && f.SameAs != "":
		return "same as " + f.SameAs
	}
	return ""
}

// A serverFault acts on some servers, which the history calls name.
type serverFault func(r *run, ctx context.Context, servers []*server, name string, lasts time.Duration) error

func onTarget(f serverFault) func(*run, context.Context, round) error {
	return func(r *run, ctx context.Context, round round) error {
		s, name, err := r.target(ctx, round)
		if err != nil {
			return err
		}
		return f(r, ctx, []*server{s}, name, round.lasts)
	}
}

func onAll(f serverFault) func(*run, context.Context, round) error {
	return func(r *run, ctx context.Context, round round) error {
		return f(r, ctx, r.servers, r.nameOfAll(), round.lasts)
	}
}

func (r *run) idle(ctx context.Context, round round) error {
	wait.For(ctx, nil, round.lasts)
	return nil
}

func (r *run) pauseClient(ctx context.Context, _ round) error {
	outcome := make(chan error, 1)
	select {
	case r.pauses <- outcome:
		return <-outcome
	case <-time.After(StallTimeout):
		return errors.New("no client holds the lock, so none can be paused")
	case <-ctx.Done():
		return nil
	}
}

// withRule applies a rule to the network for a while.
func (r *run) withRule(ctx context.Context, lasts time.Duration, rule hosts.Rule) error {
	r.network.SetRule(rule)
	wait.For(ctx, nil, lasts)
	r.network.SetRule(nil)
	r.note("the network is repaired")
	return nil
}

func (r *run) partitionClient(ctx context.Context, round round) error {
	c := r.holder(ctx)
	r.note("client %d is partitioned", c.number)
	return r.withRule(ctx, round.lasts, func(p hosts.Packet) hosts.Action {
		return hosts.Action{Drop: p.From == c.host || p.To == c.host}
	})
}

func (r *run) breakConnections(ctx context.Context, round round) error {
	c := r.holder(ctx)
	r.note("client %d's connections are reset", c.number)
	r.network.Reset(c.host)
	return r.idle(ctx, round)
}

func (r *run) loseResponses(ctx context.Context, round round) error {
	clients := r.network.Hosts[len(r.servers):]
	r.note("responses start to get lost")
	return r.withRule(ctx, round.lasts, func(p hosts.Packet) hosts.Action {
		return hosts.Action{Reset: p.Data && slices.Contains(clients, p.To) && rand.IntN(3) == 0}
	})
}

func (r *run) delayPackets(ctx context.Context, round round) error {
	delay := r.ttls(0.03, 0.2)
	r.note("packets are delayed by %v", delay.Round(10*time.Millisecond))
	return r.withRule(ctx, round.lasts, func(hosts.Packet) hosts.Action { return hosts.Action{Delay: delay} })
}

func (r *run) deafenServer(ctx context.Context, round round) error {
	s, name, err := r.target(ctx, round)
	if err != nil {
		return err
	}
	r.note("packets to %s are lost", name)
	return r.withRule(ctx, round.lasts, func(p hosts.Packet) hosts.Action { return hosts.Action{Drop: p.To == s.host} })
}
