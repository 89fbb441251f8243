package quota

// The cluster-wide limits that clients share. Each identity's quota follows from them: see the
// package comment.
const (
	// SessionsMax bounds sessions, of 1 KiB each.
	SessionsMax = 1 << 20
	// GrantsMax bounds grants (one per name of an acquire) and value holds. It also counts events,
	// since a grant or a wait can end in one that is kept until it is acknowledged.
	GrantsMax = 1 << 21
	// WaitersMax bounds the entries in all queues and, separately, their references to enclosing
	// grants.
	WaitersMax = 1 << 20
	// KeyBytesMax bounds the values of all value holds, which every node keeps in memory and in
	// snapshots.
	KeyBytesMax = 256 << 20
	// StoredBytesMax bounds all stored values and their names, for the same reason.
	StoredBytesMax = 64 << 20
	// PairsMax bounds etcd keys.
	PairsMax = 1 << 20
	// PairBytesMax bounds the size of etcd keys and values.
	PairBytesMax = 64 << 20
	// LeasesMax bounds etcd leases. Some clients leak one per failed attempt, until it expires.
	LeasesMax = 1 << 20
	// ResponsesMax bounds window slots beyond each session's free ones. Each takes at least 160
	// bytes.
	ResponsesMax = 1 << 22
	// JobsMax bounds the jobs that can be late. They are never evicted, take up to 5 KiB each
	// without their history, and have their own metrics.
	JobsMax = 1 << 11
	// RunsMax bounds the recorded runs in progress, which are never evicted either, and take about
	// 1 KiB each with their job. Further runs get their locks, but no record.
	RunsMax = 1 << 14

	// 1/reservePart of each resource is reserved for nodes and operators. Each node needs a
	// session, and so does an operator who evicts a client that has exhausted them.
	reservePart = 64
)

var limits = [resources]struct {
	name string
	max  int
}{
	Sessions:    {"sessions", SessionsMax},
	Grants:      {"grants", GrantsMax},
	Waiters:     {"waiters", WaitersMax},
	KeyBytes:    {"bytes of the values of Redis clients' keys", KeyBytesMax},
	StoredBytes: {"bytes of the values of locks", StoredBytesMax},
	Pairs:       {"etcd clients' keys", PairsMax},
	PairBytes:   {"bytes of etcd clients' keys and values", PairBytesMax},
	Leases:      {"etcd clients' leases", LeasesMax},
	Responses:   {"responses kept for clients", ResponsesMax},
	Jobs:        {"jobs with a schedule or an expectation", JobsMax},
	Runs:        {"recorded runs in progress", RunsMax},
}

// Name returns the resource's human-readable name.
func (r Resource) Name() string { return limits[r].name }
