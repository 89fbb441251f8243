package blackbox

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A Fault is one kind of failure. Its durations are relative to the TTL, so that it is the same
// for every service.
type Fault struct {
	Name        string
	Description string
	// SameAs names the fault that is identical to this one unless there are several servers.
	SameAs string

	layer   layer
	prepare func(*run, context.Context) error            // optional; runs before each injection
	inject  func(*run, context.Context, injection) error // returns once the fault has ended
}

// A layer is what a fault acts on.
type layer int

const (
	_         layer = iota
	onClients       // needs no root, and gives the service no excuse to drop a running client's lock
	onServers       // their processes or their network
	onDisks
	onMemory
	onClocks
)

// ClientKill names the fault whose gap is the time that a dead holder blocks the lock.
const ClientKill = "client-kill"

// Faults returns all faults. The first is the control, which injects nothing.
func Faults() []Fault {
	leaderKill := fromCatalog("leader-kill", "WHO is killed", "the restart begins")
	leaderKill.SameAs = "all-kill"
	return []Fault{
		{Name: "none", layer: onClients, inject: (*run).idle,
			Description: "no fault; some holds last for several TTLs"},
		{Name: "client-pause", layer: onClients, inject: onHolder((*client).pause),
			Description: "the holder is paused during an update, until another client has the lock or for three TTLs"},
		{Name: ClientKill, layer: onClients, inject: onHolder((*client).kill),
			Description: "the holder is killed during an update, and restarts as a new client"},
		fromCatalog("client-partition", "WHO is partitioned", repaired),
		fromCatalog("broken-connection", "WHO's connections are reset", ""),
		fromCatalog("lost-response", "responses start to get lost", repaired),
		delayFault(),
		fromCatalog("one-way-loss", "packets to WHO are lost", repaired),
		leaderKill,
		fromCatalog("all-kill", "WHO is killed", "the restart begins"),
		{Name: "power-failure", layer: onServers, prepare: (*run).syncDisks, inject: onAll((*run).failPower),
			Description: "all servers are killed, lose what they have not fsynced, and restart"},
		fromCatalog("leader-pause", "WHO is paused", "the paused server resumes"),
		{Name: "leader-clock", SameAs: "all-clocks", layer: onClocks, inject: onTarget((*run).stepClocks),
			Description: "the leader's wall clock jumps forward by a minute, and later back"},
		{Name: "all-clocks", layer: onClocks, inject: onAll((*run).stepClocks),
			Description: "all servers' wall clocks jump forward by a minute, and later back"},
		{Name: "full-disk", layer: onDisks, inject: onAll((*run).fillDisks),
			Description: "all servers' disks are full"},
		{Name: "slow-disk", layer: onDisks, inject: onTarget((*run).slowDisks),
			Description: "each write to the leader's disk waits for up to 10% to 100% of the TTL"},
		{Name: "full-memory", layer: onMemory, inject: (*run).fillMemory,
			Description: "the holder is partitioned, and all servers run out of memory just before its lock expires"},
		{Name: "restore", layer: onServers, prepare: (*run).backUp, inject: onAll((*run).restore),
			Description: "all servers are killed, and restart from a backup that is a few holds old"},
	}
}

// Inapplicable returns the reason that the fault does not apply to a service, or "" if it does.
func (f Fault) Inapplicable(s clientdriver.Service) string {
	switch {
	case s.Servers == 0 && f.layer == onServers:
		return "no server"
	case (s.Servers == 0 || s.Fill == "") && f.layer == onMemory:
		return `no command "fill"`
	case s.Servers <= 1 && f.SameAs != "":
		return "same as " + f.SameAs
	}
	return ""
}

// A serverFault acts on some servers, which the history calls name.
type serverFault func(r *run, ctx context.Context, servers []*server, name string, lasts time.Duration) error

func onTarget(f serverFault) func(*run, context.Context, injection) error {
	return func(r *run, ctx context.Context, in injection) error {
		s, name, err := r.target(ctx, in)
		if err != nil {
			return err
		}
		return f(r, ctx, []*server{s}, name, in.lasts)
	}
}

func onAll(f serverFault) func(*run, context.Context, injection) error {
	return func(r *run, ctx context.Context, in injection) error {
		return f(r, ctx, r.servers, r.nameOfAll(), in.lasts)
	}
}

func (r *run) idle(ctx context.Context, in injection) error {
	wait.For(ctx, nil, in.lasts)
	return nil
}
