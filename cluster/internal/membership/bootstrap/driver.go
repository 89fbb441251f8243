package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// probeInterval is how often an empty node probes other nodes.
	probeInterval = 250 * time.Millisecond
	// probeIntervalIdle replaces probeInterval once the node has found a cluster and is waiting to
	// be added.
	probeIntervalIdle = 2 * time.Second
)

// Hooks are the node's callbacks for a driver. They can be called from any goroutine. Those without
// a context must not block for long, except Bootstrap, which waits for Raft.
type Hooks struct {
	// Bootstrap creates a Raft cluster with this node as its only voter. It is idempotent, and
	// might be called again after a crash.
	Bootstrap func() error
	// Begin commits the state that the cluster needs before its first client, such as its feature
	// level. It waits for a leader until ctx is done, and can be retried.
	Begin func(ctx context.Context, record datadir.Record) error
	// AskLeader asks the current leader to apply one step of a membership change. A zero Refusal
	// means that the step is committed.
	AskLeader func(ctx context.Context, q peers.Request) peers.Refusal
	// Member reports whether a node, with its data directory, is in this node's latest
	// configuration.
	Member func(who member.Ref) bool
}

type Options struct {
	ID     string   // this node's ID
	Seeds  []string // Config.Join
	Expect int      // Config.BootstrapExpect
	Alone  bool     // Config.BootstrapAlone
	Await  bool     // Config.AwaitBackup
	Bare   bool     // no server shares the port, so lockd commands cannot reach the node
	// Wait is Config.BootstrapWait, or its default.
	Wait time.Duration
	// Passive means that the driver neither probes nor proposes. It waits until the node is
	// admitted, or until Amend has given it initial members.
	Passive   bool
	Identity  *datadir.Identity
	Peers     *peers.Peers
	Sightings *Sightings // what Peers reports to
	Hooks     Hooks
	Hints     func() []string // returns addresses learned from gossip; may be nil
	Logger    *slog.Logger
}

// A Driver turns an empty node into a member. It runs a formation over control streams, and serves
// other nodes' control streams for the node's lifetime.
type Driver struct {
	Options
	startedAt time.Time
	changed   chan struct{} // capacity 1; signals that a decision might have changed

	mu         sync.Mutex // guards the fields below; held while the identity is written; see lock
	formation  *formation
	calls      map[string]bool  // addresses with a call in flight
	callErrors map[string]error // the last call's error, by address
	addStatus  string           // what the bootstrap node is doing
	lastStatus string           // the last status logged
}

func New(o Options) *Driver {
	var clusterID member.ClusterID
	rand.Read(clusterID[:]) // never fails
	return &Driver{
		Options: o, startedAt: time.Now(), changed: o.Sightings.changed,
		calls: make(map[string]bool), callErrors: make(map[string]error),
		formation: newFormation(o.Identity.Record(), formationOptions{
			boot: o.Peers.Boot, address: o.Peers.Address, level: o.Peers.MaxLevel, expect: o.Expect, newClusterID: clusterID,
			join: o.Seeds, alone: o.Alone, awaitBackup: o.Await, firstWait: o.Wait,
		}),
	}
}

func (d *Driver) now() time.Duration { return time.Since(d.startedAt) }

// Run returns nil once this node is a member and, if it bootstrapped the cluster, the other initial
// members are voters. If ctx is done first, it returns the cause. Any other error means that the
// node's state could not be saved, and the node must stop.
func (d *Driver) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := d.join(ctx, &calls); err != nil {
		return err
	}
	if len(d.Identity.Record().InitialMembers) > 0 {
		if err := d.bootstrapCluster(ctx); err != nil {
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

// Status describes in one sentence what this node is waiting for to become a member, or returns "".
func (d *Driver) Status() string {
	if d.Hooks.Member(d.Identity.Record().Ref) && len(d.Identity.Record().InitialMembers) == 0 {
		return ""
	}
	d.lock()
	defer d.mu.Unlock()
	return d.waitingFor()
}

// Discovered returns the empty nodes that have recently asked this member about its cluster, sorted
// by ID. Gossip leads them to every member.
func (d *Driver) Discovered() (waiting []peers.NodeReport) {
	if d.Passive || d.Status() != "" {
		return nil
	}
	d.lock()
	defer d.mu.Unlock()
	for _, s := range d.formation.contacted(d.now()) {
		if s.Empty() && !d.Hooks.Member(s.Ref) {
			waiting = append(waiting, s.NodeReport)
		}
	}
	return waiting
}

// membersCommand begins each command that a formation suggests.
const membersCommand = "lockd members "

func (d *Driver) waitingFor() string {
	switch self := d.formation.self; {
	case d.addStatus != "":
		return d.addStatus
	case self.Cluster.Known():
		return fmt.Sprintf("was admitted to cluster %s and is waiting for that to be committed", self.Cluster)
	}
	text := d.formation.waitingFor(d.now())
	if d.Bare && strings.Contains(text, membersCommand) {
		text += " (members from cluster.Open serve no commands: call Admin().ChangeMembers on one instead)"
	}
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
		text = fmt.Sprintf("%s (no response from %s%s)", text, list[0], more)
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

// logStatus logs what this node is waiting for, if that has changed.
func (d *Driver) logStatus(text string) {
	d.lock()
	changed := d.lastStatus != text
	d.lastStatus = text
	d.mu.Unlock()
	if changed && text != "" {
		d.Logger.Info("not a member yet", "status", text)
	}
}

// join runs until this node has bootstrapped a cluster or been admitted to one.
func (d *Driver) join(ctx context.Context, calls *sync.WaitGroup) error {
	for d.Passive && !d.Identity.ClusterID().Known() {
		if err := d.wait(ctx, time.Hour); err != nil {
			return err
		}
	}
	for due := time.Duration(0); ; {
		isEarly := d.now() < d.Wait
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
			if isEarly {
				due = min(due, d.Wait)
			}
			d.logStatus(d.Status())
		}
		if err := d.wait(ctx, due-d.now()); err != nil {
			return err
		}
	}
}

// wait waits for the delay, a signal on changed, or ctx to be done.
func (d *Driver) wait(ctx context.Context, delay time.Duration) error {
	if !wait.For(ctx, d.changed, delay) {
		return context.Cause(ctx)
	}
	return nil
}

func (d *Driver) wake() {
	select {
	case d.changed <- struct{}{}:
	default: // already signaled
	}
}

// decide steps the formation until it makes no more progress by itself. It returns the addresses to
// ask for a promise.
func (d *Driver) decide() (ask []string, changed bool, err error) {
	d.lock()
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

// Amend durably changes the node's identity, atomically with respect to the driver's decisions.
func (d *Driver) Amend(change func(*datadir.Record)) error {
	defer d.wake()
	d.lock()
	defer d.mu.Unlock()
	next := d.formation.self
	change(&next)
	return d.save(next)
}

// save persists a decision. If it fails, the decision must not be revealed to any other node.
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
		d.Logger.Info("bootstrapping a cluster", "cluster", next.Cluster.String(), "nodes", len(next.InitialMembers))
	case next.Cluster != before.Cluster:
		d.Logger.Info("admitted to a cluster", "cluster", next.Cluster.String())
	case next.Promised != before.Promised:
		d.Logger.Info("promised to join a node", "to", next.Promised.ID, "before", before.Promised.ID)
	}
	return nil
}
