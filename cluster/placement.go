package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/probe"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// This file connects the node to package placement, which decides which voter should lead.

func (n *Node) newProber() *probe.Prober {
	return probe.New(probe.Options{
		Self: n.identity.Record().Ref, Members: &n.table, Peers: n.peers, Complete: n.completeReport, Now: n.now,
		LeadingTerm: n.leadingTerm, OnLeader: n.followProbes, Active: func() bool { return n.writes.frequent(n.now()) },
		OnDelay: n.observeDelay, MakeWay: n.joinLeader,
	})
}

func (n *Node) completeReport(r *placement.LatencyReport) {
	r.Priority = n.cfg.LeaderPriority
	r.Uptime = n.now()
	r.Unfit = n.stopping.Load() || n.leaving.Load() || n.diskLow.Load() || n.peers.Misplaced()
	// A very slow disk completes too few writes for the median to show it in time.
	r.Write = max(n.writeTime(), n.storage.WritingFor())
	if n.hooks.alterReport != nil {
		n.hooks.alterReport(r)
	}
}

// placeLeader is the leader.Dependent that transfers leadership to a better-placed voter. It defers
// to a membership change, which may need this leader or transfer leadership itself.
func (n *Node) placeLeader(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil {
		return
	}
	var (
		judge    placement.Judge
		commands placement.Rate
		writer   sync.WaitGroup
	)
	defer writer.Wait()
	write := make(chan struct{})
	writer.Go(func() { n.probeDisks(ctx, write) })
	for wait.For(ctx, nil, wait.Tick(wait.Beat)) {
		if n.stopping.Load() || n.members.Lock.Held(n.now()) {
			continue
		}
		view := n.members.View()
		view.Rate = commands.Observe(n.now(), n.commandsApplied())
		if to, why := judge.Decide(n.now(), view, n.prober.LastMove()); to != "" {
			n.moveLeader(ctx, view, to, why)
		} else if judge.Deliberates() {
			wait.Wake(write)
		}
	}
}

// probeDisks commits an entry on each signal, until ctx ends. Every voter writes it, so that even
// an idle cluster decides by current write times, and writes nothing while there is no decision.
func (n *Node) probeDisks(ctx context.Context, write <-chan struct{}) {
	for {
		select {
		case <-write:
			_ = n.members.Barrier(ctx) // only the write matters
		case <-ctx.Done():
			return
		}
	}
}

// commandsApplied measures the cluster's work. A large command counts as several.
func (n *Node) commandsApplied() uint64 {
	const commandSize = 32 // bytes, on average over an acquire and its release
	return n.machine.Counts().EntryBytes / commandSize
}

func (n *Node) moveLeader(ctx context.Context, view *placement.View, to string, why placement.Reason) {
	own := view.Reports[n.cfg.ID]
	level := slog.LevelWarn
	if why == placement.Preferred { // nothing is wrong
		level = slog.LevelInfo
	}
	n.cfg.Logger.Log(ctx, level, "transferring leadership to a better-placed voter", "to", to, "reason", why,
		"commit_time", view.CommitTime(n.cfg.ID), "its_commit_time", view.CommitTime(to),
		"write_time", own.Write, "scheduling_delay", own.Delay)
	n.counters.placements.Add(1)
	n.prober.RecordMove(why)
	err := n.members.Transfer(ctx, to)
	if err == nil || ctx.Err() != nil {
		return
	}
	n.prober.RecordMove(placement.Failed)
	n.cfg.Logger.Warn("the better-placed voter did not take over", "to", to, "error", err)
	//fault:congested-leader-stays false
	if view.Congested(to) { // the transfer needs the same links, but silence does not
		n.makeWay(0, nil, "its links are too slow even to transfer leadership")
	}
}

// links returns this node's links to the other voters, by ID, and its scheduling delay.
func (n *Node) links() (_ map[string]admin.Link, delay time.Duration) {
	all, reports := make(map[string]admin.Link), n.prober.Reports()
	for id := range reports {
		if link, known := reports.Between(n.cfg.ID, id); known {
			all[id] = admin.Link(link)
		}
	}
	return all, reports[n.cfg.ID].Delay
}
