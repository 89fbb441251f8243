package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// probeInterval is how often an empty node calls the others.
	probeInterval = 250 * time.Millisecond
	// probeIntervalIdle is how often it does so once a cluster exists, to which it must be added.
	probeIntervalIdle = 2 * time.Second
)

// Hooks are functions of the running node that a driver calls. They may be called by any goroutine.
// Those without a context must not block for long, except Bootstrap, which waits for raft.
type Hooks struct {
	// Bootstrap creates a raft cluster with this node as its only voter. It may be called again
	// after a crash, and then does nothing if that was done.
	Bootstrap func() error
	// Begin commits what the cluster has before its first client, such as its feature level. It waits for a leader until ctx ends, and may be
	// called again.
	Begin func(ctx context.Context, founding datadir.Record) error
	// AskLeader has the leader take a step of a change of the membership, whichever node that is. After no refusal it is committed.
	AskLeader func(ctx context.Context, q peers.Request) peers.Refusal
	// Member tells whether a node is a member in the latest configuration known here, with its data directory.
	Member func(who member.Ref) bool
	// Votes tells whether a member has a vote in that configuration.
	Votes func(who member.Ref) bool
	// Answer answers what a driver does not know: how members are changed, what state this node has, and whether its leader is gone.
	Answer func(ctx context.Context, who member.Ref, q peers.Request) peers.Reply
}

type Options struct {
	ID       string   // of this node
	Seeds    []string // Config.Join
	Expect   int      // Config.BootstrapExpect
	Alone    bool     // Config.BootstrapAlone
	Await    bool     // Config.AwaitBackup
	Identity *datadir.Identity
	Peers    *peers.Peers
	Hooks    Hooks
	Hints    func() []string // returns addresses known from gossip; may be nil
	Logger   *slog.Logger
}

// A Driver makes an empty node a member. It runs a formation over control streams, and answers
// those of other nodes as long as the node lives.
type Driver struct {
	Options
	startedAt time.Time
	changed   chan struct{} // capacity 1; signals that a decision may have changed

	mu         sync.Mutex // guards the fields below; held while the identity is written
	formation  *formation
	calls      map[string]bool  // addresses that are being called
	callErrors map[string]error // error of the last call, by address
	addStatus  string           // what a founding node is doing
	lastStatus string           // the last status logged
}

func New(o Options) *Driver {
	var clusterID member.ClusterID
	rand.Read(clusterID[:]) // never fails
	return &Driver{
		Options: o, startedAt: time.Now(), changed: make(chan struct{}, 1),
		calls: make(map[string]bool), callErrors: make(map[string]error),
		formation: newFormation(o.Identity.Record(), formationOptions{
			boot: o.Peers.Boot, address: o.Peers.Address, level: o.Peers.MaxLevel, expect: o.Expect, newClusterID: clusterID,
			join: o.Seeds, alone: o.Alone, awaitBackup: o.Await,
		}),
	}
}

func (d *Driver) now() time.Duration { return time.Since(d.startedAt) }

// Run returns nil when this node is a member. If it founded the cluster, the other founding nodes
// are voters then too. When ctx ends, it returns the cause. Any other error means that the node
// must stop, since its state could not be saved.
func (d *Driver) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := d.join(ctx, &calls); err != nil {
		return err
	}
	if len(d.Identity.Record().InitialMembers) > 0 {
		if err := d.foundCluster(ctx); err != nil {
			return err
		}
	}
	for !d.Hooks.Member(d.Identity.Record().Ref) {
		if err := d.wait(ctx, probeInterval); err != nil {
			return err
		}
	}
	d.logStatus("")
	return nil
}

// Status describes in one sentence what this node waits for before it is a member; "" if nothing.
func (d *Driver) Status() string {
	if d.Hooks.Member(d.Identity.Record().Ref) && len(d.Identity.Record().InitialMembers) == 0 {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waitingFor()
}

func (d *Driver) waitingFor() string {
	switch self := d.formation.self; {
	case d.addStatus != "":
		return d.addStatus
	case self.Cluster.Known():
		return fmt.Sprintf("was admitted to cluster %s and waits until that is committed", self.Cluster)
	}
	text := d.formation.waitingFor(d.now())
	if len(d.callErrors) > 0 {
		var list []string
		for address, err := range d.callErrors {
			list = append(list, fmt.Sprintf("%s: %v", address, withoutPorts(err)))
		}
		slices.Sort(list)
		more := ""
		if len(list) > 1 {
			more = fmt.Sprintf("; nor from %d more", len(list)-1)
		}
		text = fmt.Sprintf("%s (no answer from %s%s)", text, list[0], more)
	}
	return text
}

// withoutPorts removes the parts of an error that differ with every attempt, such as local ports.
func withoutPorts(err error) error {
	if network := (*net.OpError)(nil); errors.As(err, &network) {
		return network.Err
	}
	return err
}

// logStatus logs what this node waits for, if that has changed.
func (d *Driver) logStatus(text string) {
	d.mu.Lock()
	changed := d.lastStatus != text
	d.lastStatus = text
	d.mu.Unlock()
	if changed && text != "" {
		d.Logger.Info("not a member yet", "status", text)
	}
}

// join runs until this node has founded a cluster or was admitted to one.
func (d *Driver) join(ctx context.Context, calls *sync.WaitGroup) error {
	for due := time.Duration(0); ; {
		ask, changed, err := d.decide()
		switch {
		case err != nil:
			return err
		case d.Identity.ClusterID().Known():
			return nil
		}
		if changed || d.now() >= due {
			interval := d.probeAll(ctx, calls, ask)
			due = d.now() + interval
			d.logStatus(d.Status())
		}
		if err := d.wait(ctx, due-d.now()); err != nil {
			return err
		}
	}
}

// wait waits for a delay, for a signal on changed, or for the end of ctx.
func (d *Driver) wait(ctx context.Context, delay time.Duration) error {
	if !wait.For(ctx, d.changed, delay) {
		return context.Cause(ctx)
	}
	return nil
}

func (d *Driver) wake() {
	select {
	case d.changed <- struct{}{}:
	default: // already signalled
	}
}

// decide runs the formation until it has nothing more to do by itself. It returns the addresses to
// ask for a promise.
func (d *Driver) decide() (ask []string, changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		next, ask := d.formation.step(d.now())
		if next.Equal(d.formation.self) {
			return ask, changed, nil
		}
		if err := d.save(next); err != nil {
			return nil, changed, err
		}
		changed = true
	}
}

// save writes a decision to disk. If it fails, nobody may be told of the decision.
func (d *Driver) save(next datadir.Record) error {
	before := d.formation.self
	if next.Equal(before) {
		return nil
	}
	if err := d.Identity.Save(next); err != nil {
		return err
	}
	d.formation.saved(next)
	switch {
	case len(next.InitialMembers) > 0 && !before.Cluster.Known():
		d.Logger.Info("founds a cluster", "cluster", next.Cluster.String(), "nodes", len(next.InitialMembers))
	case next.Cluster != before.Cluster:
		d.Logger.Info("admitted to a cluster", "cluster", next.Cluster.String())
	case next.Promised != before.Promised:
		d.Logger.Info("promised to join a node", "to", next.Promised.ID, "before", before.Promised.ID)
	}
	return nil
}
