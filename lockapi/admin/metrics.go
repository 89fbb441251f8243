package admin

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Sizes of the arrays in Metrics. They have headroom so that a new op or status does not change the
// types.
const (
	OpsCounted      = 32
	StatusesCounted = 64
)

// Metrics holds a node's counters and gauges. Counters start at zero when the node is opened and
// never decrease; gauges are as of the call. Every node applies entries, but only the leader
// proposes them. The field tags give the type, name and label in GET /metrics, where durations are
// in seconds. See docs/reference/metrics.md.
type Metrics struct {
	Leader        bool     `gauge:"lockd_leader" help:"1 if this node is the leader and has committed its takeover."`
	Ready         bool     `gauge:"lockd_ready" help:"1 if this node is ready to serve."`
	Term          api.Term `gauge:"lockd_raft_term" help:"Current Raft term."`
	LeaderChanges uint64   `counter:"lockd_leader_changes_total" help:"Leader changes seen by this node."`
	Voters        int      `gauge:"lockd_voters" help:"Voters in this node's cluster configuration."`
	GossipMembers int      `gauge:"lockd_gossip_members" help:"Live gossip members, including this node."`

	AppliedIndex api.Index     `gauge:"lockd_applied_index" help:"Index of the last entry applied by this node."`
	CommitIndex  api.Index     `gauge:"lockd_commit_index" help:"Index of the last entry that this node knows to be committed."`
	MachineTime  time.Duration `gauge:"lockd_machine_time_seconds" help:"Machine time: the leader's clock, as recorded in the log."`
	Uncounted    time.Duration `counter:"lockd_machine_time_uncounted_seconds_total" help:"Time excluded from machine time while this node was the leader."`

	Entries         uint64                  `counter:"lockd_entries_total" help:"Applied log entries."`
	EntryBytes      uint64                  `counter:"lockd_entry_bytes_total" help:"Total size of applied log entries."`
	Commands        [OpsCounted]uint64      `counter:"lockd_commands_total,op" help:"Commands in applied log entries."`
	Responses       [StatusesCounted]uint64 `counter:"lockd_responses_total,status" help:"Responses to applied commands."`
	ExpiredSessions uint64                  `counter:"lockd_expired_total,what=session" help:"Expired sessions, grants and waits."`
	ExpiredGrants   uint64                  `counter:"lockd_expired_total,what=grant"`
	ExpiredWaits    uint64                  `counter:"lockd_expired_total,what=wait"`
	Unchecked       uint64                  `counter:"lockd_deadlocks_unchecked_total" help:"Acquires queued after deadlock detection reached its work limit."`

	EntryStepsMax int `gauge:"lockd_entry_steps_max" help:"Cost of the most expensive log entry so far, in steps. 100,000 steps block all clients for about 10 ms."`

	Sessions int `gauge:"lockd_sessions" help:"Open sessions."`
	Grants   int `gauge:"lockd_grants" help:"Current grants. A multi-lock grant counts once per name."`
	Waiters  int `gauge:"lockd_waiters" help:"Waiting acquires."`
	Keys     int `gauge:"lockd_etcd_keys" help:"Keys in the etcd keyspace, including placeholders."`
	Leases   int `gauge:"lockd_etcd_leases" help:"Leases in the etcd keyspace."`

	Recalls   uint64        `counter:"lockd_recalls_total" help:"Grants that were recalled."`
	TokenLead time.Duration `gauge:"lockd_token_lead_seconds" help:"How far tokens are ahead of the clock."`

	// Only the leader counts waits and holds, so add up all nodes.
	Waits LockHistogram `histogram:"lockd_wait_seconds" help:"Time that granted acquires were queued, on the leader."`
	Holds LockHistogram `histogram:"lockd_hold_seconds" help:"Duration of holds that have ended, on the leader."`

	Proposals Histogram     `histogram:"lockd_proposal_seconds" help:"Latency from proposing an entry to applying it, on the leader."`
	LogWrites Histogram     `histogram:"lockd_log_write_seconds" help:"Log write latency, including fsync."`
	WriteTime time.Duration `gauge:"lockd_log_write_median_seconds" help:"Median latency of recent log writes, including fsync; 0 if there were too few."`

	CommitWait time.Duration `gauge:"lockd_commit_wait_seconds" help:"How long commands have waited at this node without any commit."`
	Stalls     uint64        `counter:"lockd_leader_stalls_total" help:"Times that this node gave up its leadership because its links to the other voters were blocked or congested."`

	Peers map[string]PeerMetrics // the other voters that respond, by ID; empty on a non-voter

	LeaderPriority  int           `gauge:"lockd_leader_priority" help:"The configured leader priority."`
	SchedulingDelay time.Duration `gauge:"lockd_scheduling_delay_seconds" help:"How long goroutines wait for a CPU."`
	Placements      uint64        `counter:"lockd_placements_total" help:"Attempted transfers to a better-placed voter."`

	SnapshotsTaken     uint64        `counter:"lockd_snapshots_total,kind=taken" help:"Snapshots taken or installed."`
	SnapshotsInstalled uint64        `counter:"lockd_snapshots_total,kind=installed"`
	ApplyPauseMax      time.Duration `gauge:"lockd_apply_pause_max_seconds" help:"Longest apply pause caused by a snapshot."`

	DiskFree int64 `gauge:"lockd_disk_free_bytes" help:"Free space on the data directory's disk."`
	DiskLow  bool  `gauge:"lockd_disk_low" help:"1 if the data directory's disk is full or nearly full."`

	Pending        int    `gauge:"lockd_pending" help:"Commands in flight at this node."`
	PendingRefused uint64 `counter:"lockd_pending_refused_total" help:"Commands rejected because too many were in flight."`
	ResentRoute    uint64 `counter:"lockd_resent_total,cause=route" help:"Commands resent to the leader."`
	ResentRefused  uint64 `counter:"lockd_resent_total,cause=refused"`
	ResentSilence  uint64 `counter:"lockd_resent_total,cause=silence"`
	ResentSnapshot uint64 `counter:"lockd_resent_total,cause=snapshot"`

	InboxBytes       int    `gauge:"lockd_inbox_bytes" help:"Total size of commands waiting to be proposed, on the leader."`
	InboxRefused     uint64 `counter:"lockd_inbox_refused_total" help:"Frames and commands rejected because the proposal queue was full."`
	ProposalsRefused uint64 `counter:"lockd_proposals_refused_total" help:"Proposals that Raft refused and this node retried."`

	Streams       int    `gauge:"lockd_streams" help:"Command forwarding streams, inbound and outbound."`
	Attached      int    `gauge:"lockd_attached_sessions" help:"Sessions whose events this node delivers."`
	EventsDropped uint64 `counter:"lockd_events_dropped_total" help:"Events dropped because their reader was too slow. They are redelivered."`

	LogDropped uint64 `counter:"lockd_log_dropped_total" help:"Log lines dropped because the output was blocked or closed."`
}

// PeerMetrics describes the network between this node and another voter.
type PeerMetrics struct {
	RoundTrip time.Duration `gauge:"lockd_peer_round_trip_seconds,peer" help:"Shortest recent round trip to a voter."`
	Loss      float64       `gauge:"lockd_peer_loss_ratio,peer" help:"Share of round trips that were retransmitted."`
}
