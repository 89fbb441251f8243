package keyspace

import "github.com/lockd-io/lockd/fsm/internal/quota"

// Limits of the keyspace. A request that would exceed one changes nothing, and its response names
// the limit.
const (
	// KeySizeMax fits a lock name and a lease ID.
	KeySizeMax = 1 << 10
	// ValueSizeMax fits what an election's leader publishes about itself.
	ValueSizeMax = 16 << 10
	// SizeMax bounds the bytes of all keys and values.
	SizeMax = quota.PairBytesMax
	// LeasePairsMax bounds the keys of one lease, which are all deleted in one entry.
	LeasePairsMax = 1 << 12
	// RenewalsMax bounds the leases in one renewal.
	RenewalsMax = 1 << 12
	// OpsMax bounds a transaction's comparisons, and the operations in each branch.
	OpsMax = 128
	// DeletesMax bounds the keys that one transaction deletes, so that it blocks other clients for
	// tens of milliseconds at most.
	DeletesMax = 1 << 12
	// ShownMax bounds the placeholders that one transaction creates by being the first to read a
	// queue.
	ShownMax = 1 << 12
	// ResponseSizeMax bounds the keys and values in one response, which is kept until it is
	// acknowledged.
	ResponseSizeMax = 64 << 10
	// ReadSizeMax bounds the keys and values in one View.Read response. It is enough to read
	// everything.
	ReadSizeMax = quota.PairBytesMax + quota.PairsMax*pairOverhead
	// VisitsMax bounds the keys and events that a logged transaction visits while every client
	// waits.
	VisitsMax = 1<<16 + 1<<10
	// comparedStep is how many bytes of a value can be compared in the time of one visit.
	comparedStep = 512
	// EventsMax and EventBytesMax bound the history, which clients need after reconnecting.
	EventsMax     = 1 << 16
	EventBytesMax = 16 << 20

	// TTLMin is etcd's minimum with its default settings, in seconds.
	TTLMin = 2
	// TTLMax is etcd's maximum, in seconds.
	TTLMax = 9_000_000_000
	// LeaseGrace is how long a lease outlives its TTL, in nanoseconds. etcd's Go client (3.7.1)
	// counts the TTL from a keep-alive's response, and checks it only once a second. That leaves
	// half a second for the response to arrive.
	LeaseGrace = 1_500_000_000
)

// A Code says why a request was rejected.
type Code uint8

// The response codes.
const (
	OK Code = iota
	// LeaseNotFound: the lease has expired or never existed.
	LeaseNotFound
	// LeaseExists: another lease has this ID.
	LeaseExists
	// KeyNotFound: a put that keeps the value or the lease needs an existing key.
	KeyNotFound
	// FutureRevision: the requested revision has not been reached.
	FutureRevision
	// Compacted: the history no longer reaches the requested revision.
	Compacted
	// ReadOnly: Response.Name is a placeholder.
	ReadOnly
	// Semaphore: Response.Name is a semaphore, which etcd clients cannot use.
	Semaphore
	// TooLarge: the response would exceed ResponseSizeMax, or the request VisitsMax.
	TooLarge
	// Full: Response.Name is a limit that would be exceeded.
	Full
	// Duplicate: Response.Name is a key that the transaction would put twice, or put and delete; or
	// a lock that it would acquire twice.
	Duplicate
	// Ordinary: Response.Name is a plain key, created without its lease, where a queue key would
	// go.
	Ordinary
	// Barred: Response.Name is a lock that the request would change, and the sender has no right
	// to.
	Barred
	codeEnd
)

// Valid reports whether c is a known code.
func (c Code) Valid() bool { return c < codeEnd }
