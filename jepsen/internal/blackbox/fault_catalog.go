package blackbox

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const repaired = "the network is repaired"

// fromCatalog adapts a fault of package nemesis. began and ended are its lines in a timeline, where
// WHO stands for its target.
func fromCatalog(name, began, ended string) Fault {
	f := nemesis.Named(name)
	inject := func(r *run, ctx context.Context, in injection) error {
		hit, who, err := r.selectHosts(ctx, f.Target, in)
		if err != nil {
			return err
		}
		r.note("%s", strings.Replace(began, "WHO", who, 1))
		end := time.Now().Add(in.lasts)
		return r.undoAt(ctx, end, f.Inject(r.cluster(), hit), ended)
	}
	return Fault{Name: f.Name, Description: f.Description, layer: onServers, inject: inject}
}

// delayFault gives all hosts the same delay, so that a timeline can state it.
func delayFault() Fault {
	f := nemesis.Named("delay")
	inject := func(r *run, ctx context.Context, in injection) error {
		delay := r.ttls(0.03, 0.2)
		r.note("packets are delayed by %v", delay.Round(10*time.Millisecond))
		c := r.cluster()
		c.Delay = func() time.Duration { return delay }
		return r.undoAt(ctx, time.Now().Add(in.lasts), f.Inject(c, c.Servers), repaired)
	}
	return Fault{Name: f.Name, Description: f.Description + " by 3% to 20% of the TTL", layer: onServers, inject: inject}
}

func (r *run) undoAt(ctx context.Context, end time.Time, undo nemesis.Undo, text string) error {
	wait.For(ctx, nil, time.Until(end))
	if text != "" {
		r.note("%s", text)
	}
	return undo()
}

func (r *run) selectHosts(ctx context.Context, t nemesis.Target, in injection) (_ []*netns.Host, who string, _ error) {
	switch t {
	case nemesis.Holder:
		c, err := r.holder(ctx)
		if err != nil {
			return nil, "", err
		}
		return []*netns.Host{c.host}, fmt.Sprint("client ", c.number), nil
	case nemesis.Leader:
		s, name, err := r.target(ctx, in)
		if err != nil {
			return nil, "", err
		}
		return []*netns.Host{s.host}, name, nil
	case nemesis.AllServers:
		return r.cluster().Servers, r.nameOfAll(), nil
	default:
		panic("blackbox: unsupported target of " + r.Fault.Name)
	}
}

func (r *run) cluster() *nemesis.Cluster {
	return &nemesis.Cluster{
		Network: r.network, Servers: r.network.Hosts[:len(r.servers)], Kill: r.killHosts, Pause: pauseHosts,
	}
}

func (r *run) killHosts(hosts []*netns.Host) nemesis.Undo {
	servers := slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return !slices.Contains(hosts, s.host) })
	kill(servers...)
	return func() error {
		r.start(servers...)
		return nil
	}
}

func pauseHosts(hosts []*netns.Host) nemesis.Undo {
	for _, h := range hosts {
		h.Pause()
	}
	return func() error {
		for _, h := range hosts {
			h.Resume()
		}
		return nil
	}
}
