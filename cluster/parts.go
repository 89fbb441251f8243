package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/gossip"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// open creates the node's components in dependency order.
func (n *Node) open() error {
	// Open the port first, so that no data directory is created if it is in use.
	if err := n.openPort(); err != nil {
		return err
	}
	writeTimeout := storage.WriteTimeout(n.cfg.HeartbeatTimeout)
	if err := n.openDisk(writeTimeout); err != nil {
		return err
	}
	n.createParts(writeTimeout)
	return n.startRaft()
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
		WriteTimeout: writeTimeout, Fail: n.fail, OnWrite: n.observeWrite, OnStored: n.hooks.onLogWrite, Logger: n.cfg.Logger,
		OnAppend: func(last uint64) { n.raftTransport.Appending(last) },
		Log:      kind,
	})
	if err == nil {
		n.closers = append(n.closers, n.storage.Close)
	}
	return err
}

func (n *Node) createParts(writeTimeout time.Duration) {
	self := n.identity.Record().Ref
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
	n.peers = peers.New(peers.Options{
		Identity: n.identity, Address: n.address, Key: n.cfg.ClusterKey, Credentials: n.port.Credentials(),
		Network: n.port.Network(), Members: &n.table, MaxLevel: n.hooks.knows, Level: n.machine.Level,
		Moved: n.cfg.Moved, Unconfirmed: n.dir.unconfirmed, WallClock: n.hooks.wallClock,
		CloseStreams: func(of member.Ref, except api.Nonce) { n.raftTransport.CloseStreams(of, except) }, Fail: n.refused,
		Sighted: func(c member.ClusterID) { n.driver.Sighted(c) }, Logger: n.cfg.Logger,
	})
	n.raftTransport = raftpatch.New(raftpatch.Options{
		Self: member.ServerAddress{Ref: self, Address: n.address}, Locate: n.locate, Members: &n.table,
		Dial: func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
			return n.peers.DialAt(ctx, transport.KindRaft, to)
		},
		Misplaced: func() bool { return n.members.Misplaced() || n.dir.unconfirmed() },
		Lost:      func(id raft.ServerID) { n.members.StreamLost(id) },
		Storage:   n.storage, Leader: n.leaderOfTerm, Leads: n.leads, CommitIndex: n.commitIndex, LastIndex: n.lastIndex,
		Timeout: writeTimeout + n.cfg.HeartbeatTimeout, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Logger: n.cfg.Logger,
		VoteTimeout: storage.HangTimeout(writeTimeout) + n.cfg.HeartbeatTimeout,
	})
	n.closers = append(n.closers, n.raftTransport.Close)
	n.leadership = leader.NewLeadership(n.ctx, n.cfg.ID, n.address, n.raftLeader)
	n.server = forward.NewServer(forward.ServerOptions{
		Self: n.cfg.ID, Now: n.now, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Members: &n.table, Propose: n.proposeFor,
		Machine: n.machine, Reading: n.ownReading, Read: n.readIndex,
	})
	n.leadership.NewProposer, n.leadership.OnEnd = n.newProposer, n.leadershipLost
	n.link = forward.NewLink(forward.Options{
		Pending: n.pending, OnEvents: n.subs.FromLeader, OnReading: n.recordReading, OnCommitted: n.learnCommitted,
		Machine: n.machine,
		Dial: func(ctx context.Context, address string) (*transport.Conn, error) {
			return n.peers.Dial(ctx, transport.KindForward, address)
		},
		Now: n.now, HeartbeatTimeout: n.cfg.HeartbeatTimeout, Logger: n.cfg.Logger,
	})
	n.prober = n.newProber()
	n.members = membership.New(n.ctx, membership.Options{
		ID: n.cfg.ID, Address: n.address, Join: n.seeds(), Moved: n.cfg.Moved, HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		Table: &n.table, Identity: n.identity, Peers: n.peers, Transport: n.raftTransport, Prober: n.prober,
		Leadership: n.leadership, Server: n.server, Link: n.link, Hints: n.hints, Machine: n.machine,
		Barrier: func(ctx context.Context) error { _, err := n.readThroughLog(ctx); return err },
		Now:     n.now, Silence: n.raftTransport.Silence, Fail: n.fail, Logger: n.cfg.Logger,
	})
	if n.cfg.Voters > 0 {
		n.pilot = n.newPilot()
		n.wasReady = cmp.Or(n.cfg.Wiring.WasReady, new(atomic.Bool))
		return
	}
	n.gossip = gossip.New(gossip.Options{
		Address: n.address, Join: n.cfg.Join, Members: n.members.Addresses, Logger: n.cfg.Logger,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return n.peers.Dial(ctx, transport.KindGossip, address)
		},
	})
}

func (n *Node) startRaft() (err error) {
	observations := make(chan raft.Observation, 1)
	stateMachine := raft.FSM(n.machine)
	if n.hooks.wrapFSM != nil {
		stateMachine = n.hooks.wrapFSM(stateMachine)
	}
	if n.raft, err = n.storage.StartRaft(n.raftOptions(), stateMachine, n.raftTransport); err != nil {
		return err
	}
	n.machine.SetLogged(n.raft.LastIndex()) // no other node is connected yet
	n.table.SetRaft(n.raft)
	n.watcher.Go(func() { n.leadership.Watch(n.leadershipChanges, observations, n.raftStopped) })
	n.raft.RegisterObserver(raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		//fault:raft-shuts-down-unnoticed false
		if o.Data == raft.Shutdown && n.ctx.Err() == nil { // as it does if its leader has no vote
			n.fail(fmt.Errorf("%w: it has shut down by itself: restart this node", ErrStuck))
		}
		_, leader := o.Data.(raft.LeaderObservation)
		return leader
	}))
	n.driver = bootstrap.New(bootstrap.Options{
		ID: n.cfg.ID, Seeds: n.seeds(), Expect: n.cfg.BootstrapExpect, Alone: n.cfg.BootstrapAlone, Await: n.cfg.AwaitBackup,
		Passive:  n.pilot != nil,
		Identity: n.identity, Peers: n.peers, Hints: n.hints, Logger: n.cfg.Logger,
		Bare: n.cfg.Wiring.Port == nil,
		Hooks: bootstrap.Hooks{
			Bootstrap: n.members.Bootstrap, Begin: n.begin, AskLeader: n.members.AskLeader,
			Member: n.members.IsMember, Respond: n.respond,
		},
	})
	if err := n.members.RejectDuplicate(); err != nil {
		return err
	}
	n.listener = n.port.NodeListener()
	n.closers = append(n.closers, func() error { _ = n.listener.Close(); return nil }) // may be closed already
	return nil
}

// leaderOfTerm returns Raft's term and its leader, if known.
func (n *Node) leaderOfTerm() (term uint64, id raft.ServerID, at raft.ServerAddress) {
	r := n.table.Raft()
	if r == nil {
		return 0, "", ""
	}
	term = r.CurrentTerm()
	at, id = r.LeaderWithID()
	return term, id, at
}

// locate returns the address at which Raft can reach a server.
func (n *Node) locate(id raft.ServerID) (at member.ServerAddress, known bool) {
	who := member.ParseRef(string(id))
	at, known = n.peers.Locate(who.ID)
	return at, known && at.Ref == who
}

// hints returns the addresses that gossip or the autopilot has learned.
func (n *Node) hints() []string {
	if n.pilot != nil {
		return n.fleetHints()
	}
	return n.gossip.Addresses()
}

func (n *Node) commitIndex() uint64 {
	if r := n.table.Raft(); r != nil {
		return n.storage.Committed(r.CommitIndex())
	}
	return 0
}

// lastIndex returns the index of the last log entry.
func (n *Node) lastIndex() uint64 {
	if r := n.table.Raft(); r != nil {
		return r.LastIndex()
	}
	return 0
}

// leads reports whether this node is the leader in term. The state must be read before the term:
// see raftpatch/leading.go.
func (n *Node) leads(term uint64) bool {
	r := n.table.Raft()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

// observeWrite is called after each log write.
func (n *Node) observeWrite(took time.Duration) {
	n.counters.logWrites.observe(took)
	n.writes.add(took, n.now())
	n.raftTransport.Wrote(took)
}

func (n *Node) raftOptions() storage.RaftOptions {
	return storage.RaftOptions{
		Self: n.members.Self().Server(), HeartbeatTimeout: n.cfg.HeartbeatTimeout, TrailingLogs: n.cfg.TrailingLogs,
		SnapshotInterval: n.cfg.SnapshotInterval, NoElections: n.dir.unconfirmed(),
		Notify: n.leadershipChanges, Logger: n.cfg.Logger,
		// A replica that leaves exits once it has no vote, which is before the leader removes it.
		Dispensable: func(peer member.Ref) bool { return n.pilot != nil && !n.table.IsVoter(peer) },
	}
}

// start starts the background goroutines. All of them end with n.ctx.
func (n *Node) start() {
	n.background.Go(func() {
		n.leadership.Run(n.routeCommands, n.catchUp, n.members.CheckAddresses, n.steer, n.reportDeadNodes, n.placeLeader,
			n.watchUpgrade)
	})
	n.background.Go(func() { n.link.Maintain(n.ctx) })
	n.background.Go(func() { n.watchArrivals(n.ctx) })
	n.background.Go(func() { n.watchTokens(n.ctx) })
	n.background.Go(func() { n.takeSnapshots(n.ctx) })
	n.background.Go(func() { n.machine.ResolveMismatches(n.ctx, n.otherVoters()) })
	n.background.Go(func() { n.machine.Audit(n.ctx, n.otherVoters()) })
	n.background.Go(func() { n.watchDisk(n.ctx) })
	n.background.Go(func() { n.prober.Run(n.ctx) })
	n.background.Go(func() { n.watchCertificate(n.ctx) })
	n.background.Go(func() { n.outages.Run(n.ctx, n.internal().Diagnose) })
	n.background.Go(func() { n.members.WatchLeader(n.ctx) })
	n.background.Go(func() { n.reportEarlierIncarnations(n.ctx) })
	n.background.Go(func() { n.warnOfGuard(n.ctx) })
	if n.pilot != nil {
		n.background.Go(func() { n.pilot.Run(n.ctx) })
	}
	n.background.Go(n.accept)
	if n.gossip != nil {
		n.background.Go(func() { n.gossip.Run(n.ctx) })
		n.background.Go(func() { n.peers.WatchRivals(n.ctx) })
	}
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

// The functions below connect the proposer to the node and to Raft.

func (n *Node) newProposer() *leader.Proposer {
	return leader.NewProposer(leader.Options{
		Machine: n.machine, Propose: n.propose, Writing: n.storage.Writing, Now: n.unslewed,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout, Floor: n.leaderFloor(),
		Fail: n.fail, LastReading: n.lastReading, OnAwaited: n.announceCommitted, Forming: n.forming,
		Suspended: n.pausesTime,
		OnFull:    func() { n.counters.inboxRefused.Add(1) }, InboxBytes: n.hooks.inboxBytes, Logger: n.cfg.Logger,
	})
}

// routeCommands is the leader.Dependent that sends this node's commands to the leader.
func (n *Node) routeCommands(ctx context.Context, current *leader.Leader) {
	to := forward.Destination{ID: current.ID, Address: current.Address}
	if current.Proposer != nil {
		to.Local = current.Proposer.Inbox
	}
	n.link.Run(ctx, to)
}

// proposeFor adds another node's commands to the inbox. It returns false if this node is not the
// leader or the inbox is full. With no commands, it only reports whether this node is the leader.
func (n *Node) proposeFor(from *forward.Stream, commands []fsm.Encoded) bool {
	current := n.leadership.Current()
	return current.Proposer != nil && current.Proposer.Inbox.PutAll(from, commands)
}

// leadershipLost notifies the other nodes that their pending commands may be lost.
func (n *Node) leadershipLost() { n.server.RefuseAll() }

// announceCommitted notifies the other nodes of a committed entry that one of their clients is
// waiting for.
func (n *Node) announceCommitted(at api.Index, term api.Term) {
	n.server.Announce(forward.Committed{Index: at, Term: term})
}

// propose submits an entry to Raft and returns a function that waits until it is applied locally.
// Raft does not check the caller's term: if this node loses and regains leadership while the entry
// is queued, it commits in the new term. Entries therefore carry their proposer's term (T3). A node
// with an unresolved mismatch proposes nothing.
func (n *Node) propose(entry []byte) (wait func() (machine.Applied, error)) {
	if err := n.awaitResolution(); err != nil {
		return func() (machine.Applied, error) { return machine.Applied{}, err }
	}
	// Without a timeout, this would block forever if Raft stopped in the middle of a write.
	start, future := time.Now(), n.raft.Apply(entry, n.cfg.HeartbeatTimeout)
	return func() (machine.Applied, error) { return n.committed(start, future) }
}

// committed waits for an entry that was proposed at start.
func (n *Node) committed(start time.Time, future raft.ApplyFuture) (machine.Applied, error) {
	if err := future.Error(); err != nil {
		if isRefused(err) {
			n.counters.proposalsRetried.Add(1)
			err = fmt.Errorf("%w: %w", leader.ErrRefused, err)
		}
		return machine.Applied{}, err
	}
	latency := time.Since(start)
	n.counters.proposals.observe(latency)
	n.machine.History.Committed(latency)
	switch out := future.Response().(type) {
	case *machine.Applied:
		// Raft's log cache retains the future, and with it the response, as long as the entry. With
		// 10,000 sessions the outcomes would take 12 MB.
		applied := *out
		*out = machine.Applied{}
		n.counters.timings.add(applied.Timings)
		return applied, nil
	case error:
		return machine.Applied{}, out
	default:
		return machine.Applied{}, machine.ErrFailed
	}
}

// raftLeader returns the leader according to Raft, or the one that Raft is about to learn of.
func (n *Node) raftLeader() (id, address string) {
	if at := n.probedLeader.Load(); at != nil {
		return at.ID, at.Address
	}
	r := n.table.Raft()
	if r == nil {
		return "", ""
	}
	where, _ := r.LeaderWithID()
	at := member.ParseServerAddress(where)
	return at.ID, at.Address
}

// isRefused reports whether err proves that a proposal is in no log, although this node may still
// be the leader. After any other error the entry may yet commit: Raft returns ErrLeadershipLost for
// entries that the next leader may commit, ErrRaftShutdown for entries that may already be
// replicated, and a log store error for entries that may be on disk.
func isRefused(err error) bool {
	return errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout)
}
