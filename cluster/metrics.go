package cluster

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// counters holds the metrics that no other component tracks.
type counters struct {
	proposals        histogram
	logWrites        histogram
	timings          lockTimings
	inboxRefused     atomic.Uint64
	proposalsRetried atomic.Uint64
	placements       atomic.Uint64
	stalls           atomic.Uint64
}

// Metrics returns the current metrics. It may block while an entry is being applied.
func (n internalNode) Metrics() admin.Metrics {
	current := n.leadership.Current()
	m := admin.Metrics{
		Leader: current.Proposer != nil, Ready: n.Health() == nil, Term: api.Term(n.raft.CurrentTerm()),
		CommitIndex: api.Index(n.commitIndex()), Proposals: n.counters.proposals.read(),
		LogWrites: n.counters.logWrites.read(), WriteTime: n.writeTime(),
		InboxRefused: n.counters.inboxRefused.Load(), ProposalsRefused: n.counters.proposalsRetried.Load(),
		Streams: n.server.Count(), Voters: len(n.members.Voters()),
	}
	n.reporter.addMetrics(&m)
	if current.Proposer != nil {
		m.InboxBytes = current.Proposer.Inbox.Size()
	}
	if n.link.Connected() {
		m.Streams++
	}
	m.Waits, m.Holds = n.counters.timings.read()
	m.LeaderChanges, m.Uncounted = n.leadership.Counts()
	facts, machine := n.machine.Facts(), n.machine.Counts()
	m.AppliedIndex, m.MachineTime = facts.Applied, time.Duration(facts.Now)
	m.Entries = machine.Entries
	m.EntryBytes = machine.EntryBytes
	m.Commands = machine.Commands
	m.Responses = machine.Responses
	m.ExpiredSessions = machine.ExpiredSessions
	m.ExpiredGrants = machine.ExpiredGrants
	m.ExpiredWaits = machine.ExpiredWaits
	m.Unchecked, m.EntryStepsMax = machine.Unchecked, machine.StepsMax
	m.SnapshotsTaken = machine.SnapshotsTaken
	m.SnapshotsInstalled = machine.SnapshotsInstalled
	m.ApplyPauseMax = machine.ApplyPauseMax
	m.Sessions = machine.Sessions
	m.Grants = machine.Grants
	m.Waiters = machine.Waiters
	m.Keys, m.Leases = machine.Keys, machine.Leases
	m.Recalls = machine.Recalls
	m.TokenLead = tokenLead(machine.LastToken, n.peers.WallClock())
	space := n.storage.Space()
	m.DiskFree, m.DiskLow = space.Free, space.Low
	waiting := n.pending.Counts()
	m.Pending, m.PendingRefused = waiting.Waiting, waiting.Refused
	m.ResentRoute, m.ResentRefused = waiting.ResentRoute, waiting.ResentRefused
	m.ResentSilence, m.ResentSnapshot = waiting.ResentSilence, waiting.ResentSnapshot
	m.Attached, m.EventsDropped = n.subs.Counts()
	links, delay := n.links()
	m.Peers = make(map[string]admin.PeerMetrics)
	for id, link := range links {
		m.Peers[id] = admin.PeerMetrics(link)
	}
	m.LeaderPriority = n.cfg.LeaderPriority
	m.SchedulingDelay, m.Placements = delay, n.counters.placements.Load()
	m.CommitWait, m.Stalls = n.commitWait(), n.counters.stalls.Load()
	m.LogDropped = logqueue.Dropped(n.cfg.Logger)
	return m
}

// A histogram is an admin.Histogram that is safe for concurrent use. The zero value is ready to
// use, and a nil histogram discards observations.
type histogram struct {
	mu   sync.Mutex // guards the field below
	seen admin.Histogram
}

func (h *histogram) observe(d time.Duration) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seen.Observe(d)
}

func (h *histogram) read() admin.Histogram {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen
}

// lockTimings adds up the timings of the entries that this process has proposed. An entry has one
// proposer, so it counts at most once in the cluster, however often nodes replay it.
type lockTimings struct {
	mu           sync.Mutex // guards the fields below
	waits, holds admin.LockHistogram
}

func (l *lockTimings) add(t fsm.Timings) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waits.Buckets[0] += uint64(t.Granted - len(t.Waits))
	for _, d := range t.Waits {
		l.waits.Observe(time.Duration(d))
	}
	for _, d := range t.Holds {
		l.holds.Observe(time.Duration(d))
	}
}

func (l *lockTimings) read() (waits, holds admin.LockHistogram) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waits, l.holds
}
