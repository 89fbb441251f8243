package cluster

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
)

// Metrics are the counters and gauges of a node. Counters start at zero when the node is opened and
// never decrease; gauges are as of the call. Entries are applied by every node, but proposed by the
// leader only. Each field has the type, name and label that it has in GET /metrics, where durations are in seconds; docs/metrics.md says more.
type Metrics struct {
	Leader        bool     `gauge:"lockd_leader" help:"1 if this node is the leader and has taken over."`
	Ready         bool     `gauge:"lockd_ready" help:"1 if this node is ready to serve."`
	Term          fsm.Term `gauge:"lockd_raft_term" help:"Raft's current term."`
	LeaderChanges uint64   `counter:"lockd_leader_changes_total" help:"Changes of the leader, as seen by this node."`
	Voters        int      `gauge:"lockd_voters" help:"Voters of the cluster, as this node knows it."`
	GossipMembers int      `gauge:"lockd_gossip_members" help:"Nodes that are alive by gossip, including this one."`

	AppliedIndex fsm.Index     `gauge:"lockd_applied_index" help:"Index of the last entry that this node has applied."`
	CommitIndex  fsm.Index     `gauge:"lockd_commit_index" help:"Index of the last entry that this node knows to be committed."`
	MachineTime  time.Duration `gauge:"lockd_machine_time_seconds" help:"Machine time."`
	Uncounted    time.Duration `counter:"lockd_machine_time_uncounted_seconds_total" help:"Time that this node did not count while it was the leader."`

	Entries         uint64                          `counter:"lockd_entries_total" help:"Applied log entries."`
	EntryBytes      uint64                          `counter:"lockd_entry_bytes_total" help:"Size of the applied log entries."`
	Commands        [machine.OpsCounted]uint64      `counter:"lockd_commands_total,op" help:"Commands in the applied log entries."`
	Answers         [machine.StatusesCounted]uint64 `counter:"lockd_responses_total,status" help:"Answers to the commands."`
	ExpiredSessions uint64                          `counter:"lockd_expired_total,what=session" help:"Expired sessions, grants and waits."`
	ExpiredGrants   uint64                          `counter:"lockd_expired_total,what=grant"`
	ExpiredWaits    uint64                          `counter:"lockd_expired_total,what=wait"`
	Unchecked       uint64                          `counter:"lockd_deadlocks_unchecked_total" help:"Requests that wait although they may be a deadlock, because it would have taken too long to find out."`

	EntryStepsMax int `gauge:"lockd_entry_steps_max" help:"Steps of the most expensive log entry so far. 100,000 take about 10 ms, for which all clients wait."`

	Sessions int `gauge:"lockd_sessions" help:"Open sessions."`
	Grants   int `gauge:"lockd_grants" help:"Grants; those of several names count once for each."`
	Waiters  int `gauge:"lockd_waiters" help:"Waiting acquires."`
	Keys     int `gauge:"lockd_etcd_keys" help:"Keys of clients of etcd, and for them."`
	Leases   int `gauge:"lockd_etcd_leases" help:"Leases of clients of etcd."`

	Proposals Histogram     `histogram:"lockd_proposal_seconds" help:"Time from proposing an entry until it is applied, on the leader."`
	LogWrites Histogram     `histogram:"lockd_log_write_seconds" help:"Time of a write to the log, including its flush to the disk."`
	WriteTime time.Duration `gauge:"lockd_log_write_median_seconds" help:"Median time of the latest writes to the log, fsync included; 0 if there were too few recently."`

	SnapshotsTaken     uint64        `counter:"lockd_snapshots_total,kind=taken" help:"Snapshots of the state."`
	SnapshotsInstalled uint64        `counter:"lockd_snapshots_total,kind=installed"`
	ApplyPauseMax      time.Duration `gauge:"lockd_apply_pause_max_seconds" help:"Longest time for which a snapshot has blocked the applying of entries."`

	DiskFree int64 `gauge:"lockd_disk_free_bytes" help:"Free space on the disk of the data directory."`
	DiskLow  bool  `gauge:"lockd_disk_low" help:"Whether that disk is full or nearly so."`

	Pending        int    `gauge:"lockd_pending" help:"Commands in flight at this node."`
	PendingRefused uint64 `counter:"lockd_pending_refused_total" help:"Commands that were refused because too many were in flight."`
	ResentRoute    uint64 `counter:"lockd_resent_total,cause=route" help:"Commands that were sent to the leader again."`
	ResentRefused  uint64 `counter:"lockd_resent_total,cause=refused"`
	ResentSilence  uint64 `counter:"lockd_resent_total,cause=silence"`
	ResentSnapshot uint64 `counter:"lockd_resent_total,cause=snapshot"`

	InboxBytes       int    `gauge:"lockd_inbox_bytes" help:"Size of the commands that wait to be proposed, on the leader."`
	InboxRefused     uint64 `counter:"lockd_inbox_refused_total" help:"Frames and commands that were refused because the queue for proposals was full."`
	ProposalsRefused uint64 `counter:"lockd_proposals_refused_total" help:"Entries that Raft has refused, and that were proposed again."`

	Streams       int    `gauge:"lockd_streams" help:"Streams of commands between nodes, in both directions."`
	Attached      int    `gauge:"lockd_attached_sessions" help:"Sessions whose events this node delivers."`
	EventsDropped uint64 `counter:"lockd_events_dropped_total" help:"Events that were dropped because their reader was too slow; they are repeated."`

	LogDropped uint64 `counter:"lockd_log_dropped_total" help:"Lines that are missing in the log, because it could not be written."`
}

// counters are those that no other part of the node keeps.
type counters struct {
	proposals        histogram
	logWrites        histogram
	inboxRefused     atomic.Uint64
	proposalsRetried atomic.Uint64
}

// Metrics reads the counters. It may wait while an entry is applied.
func (n *Node) Metrics() Metrics {
	current := n.leadership.Current()
	m := Metrics{
		Leader: current.Proposer != nil, Ready: n.Ready() == nil, Term: fsm.Term(n.raft.CurrentTerm()),
		CommitIndex: fsm.Index(n.commitIndex()), Proposals: n.counters.proposals.read(),
		LogWrites: n.counters.logWrites.read(), WriteTime: n.writeTime(),
		InboxRefused: n.counters.inboxRefused.Load(), ProposalsRefused: n.counters.proposalsRetried.Load(),
		Streams: n.server.Count(), Voters: len(n.members.Voters()),
	}
	if n.gossip != nil {
		m.GossipMembers = len(n.gossip.Members())
	}
	if current.Proposer != nil {
		m.InboxBytes = current.Proposer.Inbox.Size()
	}
	if n.link.Connected() {
		m.Streams++
	}
	m.LeaderChanges, m.Uncounted = n.leadership.Counts()
	facts, machine := n.machine.Facts(), n.machine.Counts()
	m.AppliedIndex, m.MachineTime = facts.Applied, time.Duration(facts.Now)
	m.Entries, m.EntryBytes, m.Commands, m.Answers = machine.Entries, machine.EntryBytes, machine.Commands, machine.Answers
	m.ExpiredSessions, m.ExpiredGrants, m.ExpiredWaits = machine.ExpiredSessions, machine.ExpiredGrants, machine.ExpiredWaits
	m.Unchecked, m.EntryStepsMax = machine.Unchecked, machine.StepsMax
	m.SnapshotsTaken, m.SnapshotsInstalled, m.ApplyPauseMax = machine.SnapshotsTaken, machine.SnapshotsInstalled, machine.ApplyPauseMax
	m.Sessions, m.Grants, m.Waiters = machine.Sessions, machine.Grants, machine.Waiters
	m.Keys, m.Leases = machine.Keys, machine.Leases
	space := n.storage.Space()
	m.DiskFree, m.DiskLow = space.Free, space.Low
	waiting := n.pending.Counts()
	m.Pending, m.PendingRefused = waiting.Waiting, waiting.Refused
	m.ResentRoute, m.ResentRefused = waiting.ResentRoute, waiting.ResentRefused
	m.ResentSilence, m.ResentSnapshot = waiting.ResentSilence, waiting.ResentSnapshot
	m.Attached, m.EventsDropped = n.subs.Counts()
	m.LogDropped = logqueue.Dropped(n.cfg.Logger)
	return m
}

const (
	// histogramFirst is the upper bound of the first bucket, about the time of a flush on the
	// fastest disks. Each further bound is twice the one before.
	histogramFirst = 250 * time.Microsecond
	// histogramBuckets is the number of buckets with a bound, up to 4.096 s. One more counts
	// everything longer.
	histogramBuckets = 15
)

// A Histogram counts durations since the node was opened.
type Histogram struct {
	// Buckets[i] counts the durations greater than Bound(i-1) and up to Bound(i). They are not
	// cumulative. The last bucket counts those greater than all bounds.
	Buckets [histogramBuckets + 1]uint64
	// Sum is the sum of all durations.
	Sum time.Duration
}

// Bound returns the upper bound of a bucket: 250 us, 500 us, 1 ms and so on, up to 4.096 s; 0 for
// the last one, which has none.
func (Histogram) Bound(bucket int) time.Duration {
	if bucket < 0 || bucket >= histogramBuckets {
		return 0
	}
	return histogramFirst << bucket
}

// Count returns the number of durations.
func (h Histogram) Count() uint64 {
	sum := uint64(0)
	for _, n := range h.Buckets {
		sum += n
	}
	return sum
}

// A histogram is a Histogram that can be updated concurrently. Its zero value is ready for use. A
// nil histogram ignores everything.
type histogram struct {
	mu   sync.Mutex // guards the field below
	seen Histogram
}

func (h *histogram) observe(d time.Duration) {
	if h == nil {
		return
	}
	bucket := 0
	if d > histogramFirst {
		bucket = min(bits.Len64(uint64((d-1)/histogramFirst)), histogramBuckets)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seen.Buckets[bucket]++
	h.seen.Sum += d
}

func (h *histogram) read() Histogram {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen
}
