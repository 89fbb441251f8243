package quota

// The limits of the state machine that clients share. How much one identity may have follows from
// them: see the package comment.
const (
	// SessionsMax: sessions of a cluster, of 1 KiB each.
	SessionsMax = 1 << 20
	// GrantsMax: grants, each name of an acquire counting as one, and keys of Redis clients. A
	// grant, or a wait, can end with an event, which is kept until its session has acknowledged it.
	// So events count, too.
	GrantsMax = 1 << 21
	// WaitersMax: places in all queues; and as many times may waiters be within a grant.
	WaitersMax = 1 << 20
	// KeyBytesMax: the values of all keys of Redis clients. Each node has them in memory, and in its snapshots.
	KeyBytesMax = 256 << 20
	// StoredBytesMax: the values of all locks, with their names. The reason is that of KeyBytesMax.
	StoredBytesMax = 64 << 20
	// PairsMax: keys of etcd clients.
	PairsMax = 1 << 20
	// PairBytesMax: keys and values of etcd clients.
	PairBytesMax = 64 << 20
	// LeasesMax: leases of etcd clients. Some leave one for each failed attempt, until its TTL has passed.
	LeasesMax = 1 << 20
	// ResponsesMax: places for answers that clients may need again, besides the few that belong to
	// each session. They have at least 160 bytes each.
	ResponsesMax = 1 << 22

	// reservePart of each resource is for nodes and operators: an operator who ends what a client has used up needs a
	// session, and so does each node.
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
	Responses:   {"answers kept for clients", ResponsesMax},
}

// Name is what there is a limit of.
func (r Resource) Name() string { return limits[r].name }
