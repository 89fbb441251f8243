package keyspace

import "github.com/lockd-io/lockd/fsm/quota"

// The limits of the keyspace. A request that would exceed one is refused, names it, and changes nothing.
const (
	// KeySizeMax: a lock's name, and an id.
	KeySizeMax = 1 << 10
	// ValueSizeMax: what a leader tells of itself.
	ValueSizeMax = 16 << 10
	// LeasePairsMax: keys of one lease, which all end in one entry.
	LeasePairsMax = 1 << 12
	// RenewalsMax: leases of one renewal.
	RenewalsMax = 1 << 12
	// OpsMax: comparisons, and operations of each branch of a transaction.
	OpsMax = 128
	// DeletesMax: keys that one transaction deletes. Others wait meanwhile, for some ten milliseconds at most.
	DeletesMax = 1 << 12
	// ShownMax: holders and waiters that get a key in one transaction because it is the first to ask for their queue.
	ShownMax = 1 << 12
	// RequestSizeMax: size of the keys and values of one request. Entries of the log have less than twice as much.
	RequestSizeMax = 128 << 10
	// ResponseSizeMax: size of the keys and values in one answer, which is kept until it is acknowledged.
	ResponseSizeMax = 64 << 10
	// ReadSizeMax: size of the keys and values in the answer of one View.Read. It is enough to read everything.
	ReadSizeMax = quota.PairBytesMax + quota.PairsMax*pairOverhead
	// VisitsMax: keys and events that a transaction in the log may visit. All clients wait for it.
	VisitsMax = 1<<16 + 1<<10
	// comparedStep: comparing so many bytes of a value takes as long as visiting a key.
	comparedStep = 512
	// EventsMax and EventBytesMax: the history, which clients need after they have lost a connection.
	EventsMax     = 1 << 16
	EventBytesMax = 16 << 20

	// TTLMin is etcd's with its standard settings.
	TTLMin = 2
	// TTLMax is etcd's, in seconds.
	TTLMax = 9_000_000_000
	// LeaseGrace is how much longer than its TTL a lease lives, in nanoseconds.
	LeaseGrace = 500_000_000
)

// A Code says why a request was refused.
type Code uint8

// The refusals.
const (
	OK Code = iota
	// LeaseNotFound: there is no such lease (any more).
	LeaseNotFound
	// LeaseExists: another lease has this id.
	LeaseExists
	// KeyNotFound: a put that keeps the value or the lease needs a key that exists.
	KeyNotFound
	// FutureRevision: the requested revision has not been reached.
	FutureRevision
	// Compacted: the history does not reach back to the requested revision.
	Compacted
	// ReadOnly: Response.Name is a key that stands for a holder or a waiter of another kind.
	ReadOnly
	// Semaphore: Response.Name is a semaphore, which clients of etcd cannot use.
	Semaphore
	// Guarded: Response.Name is also locked in another lock service, and only sessions can have it.
	Guarded
	// TooLarge: the answer would be larger than ResponseSizeMax, or take more than VisitsMax.
	TooLarge
	// Full: Response.Name is a limit that would be exceeded.
	Full
	// Duplicate: Response.Name is a key that the transaction would put twice, or put and delete; or a lock that
	// it would acquire twice.
	Duplicate
	// Ordinary: Response.Name is a key that was made without its lease, and is where a place in a queue would be.
	Ordinary
	// Barred: Response.Name is a lock that the sender may not change, and the request would.
	Barred
	codeEnd
)

// Valid tells whether c is a known code.
func (c Code) Valid() bool { return c < codeEnd }
