package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

// open creates the node's parts in dependency order. A part's callbacks use only the parts above
// it, so they work from the moment that it is created. Where two parts need each other, either
//
//   - both get a small value that exists before them: member.Table for Raft, raftpatch.Streams,
//     bootstrap.Sightings, membership.StreamWatch, and the fields of fleetMode; or
//   - the earlier part gets the later one when it starts to run or to serve: see Node.proposers and
//     Node.receive.
//
// Any part can call Node.fail, which stops nothing until Open has returned.
func (n *Node) open() error {
	// Open the port first, so that no data directory is created if it is in use.
	if err := n.openPort(); err != nil {
		return err
	}
	writeTimeout := storage.WriteTimeout(n.cfg.HeartbeatTimeout)
	if err := n.openDisk(writeTimeout); err != nil {
		return err
	}
	n.createMachine()
	n.leadership = leader.NewLeadership(n.ctx, n.cfg.ID, n.address, n.raftLeader)
	n.streamWatch = membership.NewStreamWatch(n.leadership)
	n.sightings = bootstrap.NewSightings()
	n.createLinks(writeTimeout)
	if err := n.startRaft(); err != nil {
		return err
	}
	// Nothing may fail before the watcher runs: to shut Raft down, release needs it and n.members.
	observations := n.observeRaft()
	n.createForwarding()
	n.prober = n.newProber()
	n.mode.createParts()
	n.watcher.Go(func() { n.leadership.Watch(n.proposers(), n.leadershipChanges, observations, n.raftStopped) })
	if err := n.members.RejectDuplicate(); err != nil {
		return err
	}
	n.listener = n.port.NodeListener()
	n.closers = append(n.closers, func() error { _ = n.listener.Close(); return nil }) // may be closed already
	return nil
}

func (n *Node) openPort() (err error) {
	if n.port == nil {
		options := transport.Options{Logger: n.cfg.Logger, Credentials: n.cfg.Credentials, Network: n.cfg.Wiring.Network}
		if n.port, err = transport.Listen(n.cfg.Listen, options); err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
	}
	n.address = n.cfg.advertised(n.port.Addr())
	return nil
}

func (n *Node) openDisk(writeTimeout time.Duration) (err error) {
	kind := storage.LogKind(n.cfg.LogStore)
	if err := kind.Check(n.cfg.DataDir); err != nil { // before openIdentity, which can write
		return fmt.Errorf("cluster: data directory %s: %w", n.cfg.DataDir, err)
	}
	if err := n.openIdentity(); err != nil {
		return err
	}
	if err := n.recordKeptLevel(); err != nil {
		return err
	}
	n.storage, err = storage.Open(n.cfg.DataDir, storage.Options{
		WriteTimeout: writeTimeout, Log: kind, Fail: n.fail, OnStored: n.hooks.onLogWrite, Logger: n.cfg.Logger,
		CheckDir: n.identity.CheckDir,
	})
	if err == nil {
		n.closers = append(n.closers, n.storage.Close)
	}
	return err
}

// openIdentity locks the data directory, and finishes its retirement.
func (n *Node) openIdentity() (err error) {
	if n.cfg.hasDefaultDir() {
		return n.openDefaultDir()
	}
	if n.identity, err = datadir.Open(n.cfg.DataDir, n.cfg.ID); err != nil {
		return err
	}
	n.closers = append(n.closers, n.identity.Close)
	if err := n.identity.StartOver(); err != nil {
		return err
	}
	return n.recordGuess()
}

// createMachine creates the state machine, and the tables to which it delivers its outcomes.
func (n *Node) createMachine() {
	journal := n.cfg.Wiring.Journal
	if journal == nil {
		journal = func(fsm.Check) {}
	}
	n.pending = forward.New(n.now)
	n.subs = machine.NewSubscriptions()
	n.machine = machine.New(machine.Options{
		Callers: n.pending, Subs: n.subs, SnapshotBytes: n.cfg.SnapshotBytes, DigestEvery: n.hooks.digestEvery,
		Fail: n.fail, Failed: n.hasFailed, Journal: journal, Logger: n.cfg.Logger, Alarm: n.alarm,
		Verify: n.hooks.verifySnapshot,
	})
}

// createLinks creates the streams to other nodes, and Raft's transport on top of them.
func (n *Node) createLinks(writeTimeout time.Duration) {
	streams := new(raftpatch.Streams)
	n.peers = peers.New(peers.Options{
		Identity: n.identity, Address: n.address, Key: n.cfg.ClusterKey, Credentials: n.port.Credentials(),
		Network: n.port.Network(), Names: n.port.Names(),
		Members: &n.table, MaxLevel: n.hooks.knows, Level: n.machine.Level, HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		Moved: n.cfg.Moved, Unconfirmed: n.dir.unconfirmed, WallClock: n.hooks.wallClock,
		CloseStreams: streams.Close, Sighted: n.sightings.Add, Fail: n.mode.refused, Logger: n.cfg.Logger,
	})
	n.raftTransport = raftpatch.New(raftpatch.Options{
		Self:    member.ServerAddress{Ref: n.identity.Record().Ref, Address: n.address},
		Members: &n.table, Locate: n.locate, Streams: streams, Lost: n.streamWatch.Lost,
		Dial: func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
			return n.peers.DialAt(ctx, transport.KindRaft, to)
		},
		Misplaced: func() bool { return n.peers.Misplaced() || n.dir.unconfirmed() },
		Storage:   n.storage, Leader: n.leaderOfTerm, Leads: n.leads, CommitIndex: n.commitIndex, LastIndex: n.lastIndex,
		Timeout: writeTimeout + n.cfg.HeartbeatTimeout, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Logger: n.cfg.Logger,
		VoteTimeout: storage.HangTimeout(writeTimeout) + n.cfg.HeartbeatTimeout,
	})
	n.closers = append(n.closers, n.raftTransport.Close)
}

// locate returns the address at which Raft can reach a server.
func (n *Node) locate(id raft.ServerID) (at member.ServerAddress, known bool) {
	who := member.ParseRef(string(id))
	at, known = n.peers.Locate(who.ID)
	return at, known && at.Ref == who
}

func (n *Node) startRaft() (err error) {
	stateMachine := raft.FSM(n.machine)
	if n.hooks.wrapFSM != nil {
		stateMachine = n.hooks.wrapFSM(stateMachine)
	}
	if n.raft, err = n.storage.StartRaft(n.raftOptions(), stateMachine, n.raftTransport); err != nil {
		return err
	}
	n.machine.SetLogged(n.raft.LastIndex()) // no other node is connected yet
	n.table.SetRaft(n.raft)
	return nil
}

func (n *Node) raftOptions() storage.RaftOptions {
	return storage.RaftOptions{
		Self: n.identity.Record().Server(), HeartbeatTimeout: n.cfg.HeartbeatTimeout, TrailingLogs: n.cfg.TrailingLogs,
		SnapshotInterval: n.cfg.SnapshotInterval, NoElections: n.dir.unconfirmed(),
		Notify: n.leadershipChanges, OnAppend: n.raftTransport.Appending, OnWrite: n.observeWrite,
		Dispensable: n.mode.dispensable, Logger: n.cfg.Logger,
	}
}

// observeWrite is called after each log write.
func (n *Node) observeWrite(took time.Duration) {
	n.counters.logWrites.observe(took)
	n.writes.add(took, n.now())
	if took > n.cfg.HeartbeatTimeout {
		n.longWrites.add(took, n.now())
	}
	n.raftTransport.Wrote(took)
}

// observeRaft returns a channel that signals when Raft's view of the leader may have changed.
func (n *Node) observeRaft() <-chan raft.Observation {
	observations := make(chan raft.Observation, 1)
	n.raft.RegisterObserver(raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		//fault:raft-shuts-down-unnoticed false
		if o.Data == raft.Shutdown && n.ctx.Err() == nil { // as it does if its leader has no vote
			n.fail(fmt.Errorf("%w: it has shut down by itself: restart this node", ErrStuck))
		}
		_, leader := o.Data.(raft.LeaderObservation)
		return leader
	}))
	return observations
}

// createForwarding creates both ends of the streams that carry commands to the leader.
func (n *Node) createForwarding() {
	n.server = forward.NewServer(forward.ServerOptions{
		Self: n.cfg.ID, Now: n.now, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Members: &n.table, Propose: n.proposeFor,
		Machine: n.machine, Reading: n.ownReading, MajorityClock: n.majorityClock,
	})
	n.link = forward.NewLink(forward.Options{
		Pending: n.pending, OnEvents: n.subs.FromLeader, OnReading: n.recordReading, OnCommitted: n.learnCommitted,
		OnMajorityClock: n.peers.NoteRelayedClock,
		Machine:         n.machine,
		Dial: func(ctx context.Context, address string) (*transport.Conn, error) {
			return n.peers.Dial(ctx, transport.KindForward, address)
		},
		Now: n.now, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Logger: n.cfg.Logger,
	})
}

// newManager and bootstrapOptions are for mode.createParts. Other nodes might run at the configured
// seeds, or at the addresses that hints has learned.
func (n *Node) newManager(seeds []string, hints func() []string) *membership.Manager {
	return membership.New(n.ctx, membership.Options{
		ID: n.cfg.ID, Address: n.address, Join: seeds, Moved: n.cfg.Moved, HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		Table: &n.table, Identity: n.identity, Peers: n.peers, Transport: n.raftTransport, StreamWatch: n.streamWatch,
		Prober: n.prober, Leadership: n.leadership, Server: n.server, Link: n.link, Hints: hints, Machine: n.machine,
		Barrier: func(ctx context.Context) error { _, err := n.readThroughLog(ctx); return err },
		Now:     n.now, Silence: n.raftTransport.Silence, HoldsBack: n.raftTransport.HoldsBack,
		Fail: n.fail, Logger: n.cfg.Logger,
	})
}

func (n *Node) bootstrapOptions(seeds []string, hints func() []string) bootstrap.Options {
	return bootstrap.Options{
		ID: n.cfg.ID, Seeds: seeds, Expect: n.cfg.BootstrapExpect, Alone: n.cfg.BootstrapAlone, Await: n.cfg.AwaitBackup,
		Wait: n.cfg.bootstrapWait(), Bare: n.cfg.Wiring.Port == nil,
		Identity: n.identity, Peers: n.peers, Sightings: n.sightings, Hints: hints, Logger: n.cfg.Logger,
		Hooks: bootstrap.Hooks{
			Bootstrap: n.members.Bootstrap, Begin: n.begin, AskLeader: n.members.AskLeader, Member: n.members.IsMember,
		},
	}
}

// start starts the background goroutines. All of them end with n.ctx.
func (n *Node) start() {
	n.background.Go(func() {
		n.leadership.Run(n.proposers(), n.routeCommands, n.catchUp, n.members.CheckAddresses, n.lifecycle.lead,
			n.reportDeadNodes, n.placeLeader, n.watchReplication, n.watchUpgrade)
	})
	n.background.Go(func() { n.link.Maintain(n.ctx) })
	n.background.Go(func() { n.sampleTime(n.ctx) })
	n.background.Go(func() { n.sampleTokens(n.ctx) })
	n.background.Go(func() { n.takeSnapshots(n.ctx) })
	n.background.Go(func() { n.machine.ResolveMismatches(n.ctx, n.otherVoters()) })
	n.background.Go(func() { n.machine.Audit(n.ctx, n.otherVoters()) })
	n.background.Go(func() { n.watchDisk(n.ctx) })
	n.background.Go(func() { n.watchCommits(n.ctx) })
	n.background.Go(func() { n.prober.Run(n.ctx) })
	n.background.Go(func() { n.watchCertificate(n.ctx) })
	n.background.Go(func() { n.outages.Run(n.ctx, n.internal().Diagnose) })
	n.background.Go(func() { n.members.WatchLeader(n.ctx) })
	n.background.Go(func() { n.reportEarlierIncarnations(n.ctx) })
	n.lifecycle.start()
	n.background.Go(n.accept)
	n.background.Go(func() {
		n.resumeAlone()
		if !n.awaitConfirmed(n.ctx) {
			return
		}
		if err := n.driver.Run(n.ctx); err != nil && n.ctx.Err() == nil {
			n.fail(err)
		}
	})
	n.leadership.Publish()
}

// resumeAlone campaigns immediately if this node has restarted as a cluster of its own.
//
// A node that might have peers waits for a heartbeat timeout instead. Its directory could be a copy
// from before the cluster grew, and the real leader then has time to reach it. A directory that has
// moved campaigns when it is confirmed.
func (n *Node) resumeAlone() {
	isOther := func(address string) bool { return address != n.address }
	//fault:old-copy-campaigns false
	if n.cfg.Discover != nil || slices.ContainsFunc(n.cfg.Join, isOther) {
		return
	}
	if n.dir.confirmed == nil {
		n.members.CampaignIfAlone()
	}
}
