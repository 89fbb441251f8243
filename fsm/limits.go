package fsm

import "github.com/lockd-io/lockd/fsm/quota"

// LimitID names a limit on the wire.
type LimitID uint8

// The limits of the machine. A command that would exceed one is refused with StatusLimit,
// the limit's name and the value, and changes nothing.
const (
	// NameSizeMax: many names fit into one message.
	NameSizeMax = 512
	// ChannelSizeMax: size of the name of a channel, which is that of a lock with what clients add.
	ChannelSizeMax = NameSizeMax + 64
	// OwnerSizeMax: an owner is an id.
	OwnerSizeMax = 128
	// ValueSizeMax: the value of a key is that of a lock, or a list of those who share one.
	ValueSizeMax = 32 << 10
	// ShownSizeMax: what people see of the value of a key. The note of a lock that a person holds
	// fits (see admin.Note). A page of locks, or a message of events, may have a thousand of
	// them.
	ShownSizeMax = 2 << 10
	// StoredSizeMax: the value of a lock is a state or an address, not a file.
	StoredSizeMax = 4 << 10
	// LabelSizeMax: a label is shown in a column of a list, as host/pid/program.
	LabelSizeMax = 128
	// IdentitySizeMax: an identity has a name in a policy, or is an address, or the DNS name in a certificate.
	IdentitySizeMax = 256
	// SpecsMax: names of one acquire.
	SpecsMax = 64
	// WindowSize: answers kept for one session, and so commands that it can have in flight.
	WindowSize = 1024
	// ReentryMax: grants of one hold; more are probably a leak in the program.
	ReentryMax = 1024
	// SessionHoldsMax: grants of one session. A single command may have to look through all of them (see sought.go).
	SessionHoldsMax = 1 << 16
	// KeyTTLMax: a key without an end lives as long.
	KeyTTLMax Duration = 1 << 62
	// ReservationsMax: reservations of keys. Each write compares its keys with them. More would
	// only matter if nodes competed for more keys at a time.
	ReservationsMax = 16
	// WritesMax: keys of one OpWrite. A client may renew a hundred locks at once.
	WritesMax = 1024
	// SessionWaitersMax: places of one session in queues, one for each name of a parked
	// acquire. Each wait becomes an event, and the same command looks through those.
	SessionWaitersMax = 1 << 16
	// NameWaitersMax: length of the queue of one name.
	NameWaitersMax = 1 << 16
	// WaitersMax: places in all queues; and as many times may waiters be within a grant.
	WaitersMax = quota.WaitersMax
	// OwnerWaitersMax: places of one owner in the queue of one lock. They are all checked when the owner gets
	// the lock, since it can re-enter then. Acquires without an owner of their own have different ones. Also
	// copies of one request that wait, since they end together.
	OwnerWaitersMax = 64
	// placeVisitsMax: waiters that are counted to find the position of one, in all its queues. Thousands may ask every
	// second. If there are more before it, the position is the length of a queue.
	placeVisitsMax = 256
	// ListedMax: holders, and waiters, of one name in a list; the counts are of all.
	ListedMax = 1000
	// PageHoldsMax: holders and waiters of one page of names, which must fit into a message.
	PageHoldsMax = 4096
	// EventsMax: unacknowledged events of one session. Each grant causes at most one, each
	// wait two (granted, then lost).
	EventsMax = SessionHoldsMax + 2*SessionWaitersMax
	// EventsResentMax: events that one renewal repeats, which must fit into a message.
	EventsResentMax = 256
	// ResumesKept: resumes of one session whose copies are recognized. A copy that arrives
	// after eight later resumes would have been delayed for minutes.
	ResumesKept = 8
	// WithinMax: grants within which an acquire can be, one in the other.
	WithinMax = 64
	// ownGrantsMax: how many grants of a session are looked at before it counts as one for whom others wait.
	ownGrantsMax = 64
	// foresightMax: holders and waiters that are looked at in one entry to find deadlocks, in some
	// milliseconds, for which all clients wait. If it takes more, the request waits.
	foresightMax = 10_000
	// foresightShare: the same for the requests of one identity, if others have used up foresightMax.
	foresightShare = 1000
	// whyMax: holders of a lock of which View.Why looks whether they wait. There may be a million
	// readers, and entries wait meanwhile.
	whyMax = 100
	// forcedMax: grants that one OpForce ends. Each can have SpecsMax names.
	forcedMax = 100
	// LimitsMax: different limits of one semaphore at the same time, during an upgrade of its
	// users. Clients that want another one wait.
	LimitsMax = 8
	// linksMax: links of a deadlock that are told.
	linksMax = 16
	// SweepMax: expiries in one entry. The rest is in the next ones, so that a hundred thousand
	// expiries do not block other commands.
	SweepMax = 1000
	// MemoryTime is how long a client's own number of a request is remembered after the end of what
	// the request did. The kernel of a client that has closed its connection gives up what it has
	// not delivered after two minutes.
	MemoryTime = 300 * Second
	// MemoriesMax: numbers that are remembered, of about 150 bytes each. If more than 3,400 a
	// second are used, the oldest are forgotten earlier.
	MemoriesMax = 1 << 20
	// CommandsMax: commands in one entry. With the size of an entry, this limits what a decoder
	// allocates.
	CommandsMax = 1 << 14
	// EntrySizeMax: size of an entry, so that an append does not delay heartbeats.
	EntrySizeMax = 256 << 10

	// KeyspaceSizeMax: an encoded request to the keyspace, or one OpWrite, several of which must fit into an entry.
	KeyspaceSizeMax = EntrySizeMax / 2

	// GuardWait: how long an acquire that does not want to wait waits for the key of a guarded name.
	// It is enough for an election and a round trip.
	GuardWait = 5 * Second
	// GuardHoldMax: how long an OpConfirm can count. Clients remember for that long when they sent
	// their commands.
	GuardHoldMax = 60 * Second
	// TTLMin is enough for three renewals over a network.
	TTLMin = 500 * Millisecond
	// TTLMax is the longest time for which a crashed client can hold locks.
	TTLMax = 24 * Hour
	// WaitMax and MaxHoldMax prevent overflows of instants.
	WaitMax    = 365 * 24 * Hour
	MaxHoldMax = 365 * 24 * Hour
)

// Limits and malformed fields. The numbers are those on the wire.
const (
	_ LimitID = iota
	LimitName
	LimitOwner
	LimitLabel
	LimitSpecs
	LimitReentry
	LimitSessions
	LimitSessionHolds
	LimitSessionWaiters
	LimitNameWaiters
	LimitWaiters
	LimitGrants
	LimitTTL
	LimitWait
	LimitMaxHold
	LimitPermits
	LimitSecret
	LimitKeyBytes
	LimitValue
	LimitGuardHold
	LimitKeyspace
	LimitMinHold
	LimitWithin
	LimitStored
	LimitStoredAll
	limitEnd
)

var limitNames = [limitEnd]string{
	LimitName:           "name: 1..512 bytes of UTF-8, no NUL",
	LimitOwner:          "owner: at most 128 bytes of UTF-8, no NUL",
	LimitLabel:          "label: at most 128 bytes of UTF-8, no NUL",
	LimitSpecs:          "names of one acquire: 1..64, no name twice",
	LimitReentry:        "grants of one hold: 1024",
	LimitSessions:       "sessions: 1048576",
	LimitSessionHolds:   "grants of one session: 65536",
	LimitSessionWaiters: "places of one session in queues: 65536",
	LimitNameWaiters:    "waiters of one name: 65536, and 64 of one owner or request",
	LimitWaiters:        "waiters in all: 1048576",
	LimitGrants:         "grants in all: 2097152",
	LimitTTL:            "session TTL: 500ms..24h",
	LimitWait:           "wait: 0..8760h, or for ever",
	LimitMaxHold:        "max hold: 0..8760h",
	LimitPermits:        "permits: 1..limit of a semaphore, 0 of a lock",
	LimitKeyBytes:       "values of all keys: 256 MiB",
	LimitValue:          "value of a key: at most 32 KiB",
	LimitGuardHold:      "time that a key counts: at most 60s",
	LimitKeyspace:       "what one request writes: at most 128 KiB and 1024 keys, well formed",
	LimitWithin:         "grants within which an acquire is: 64",
	LimitMinHold:        "min hold: 0..8760h, and not above max hold",
	LimitSecret:         "secret: 32 random bytes, not all zero",
	LimitStored:         "value of a lock: at most 4096 bytes",
	LimitStoredAll:      "values of all locks, with their names: 64 MiB",
}

// String names the limit with its bounds.
func (l LimitID) String() string {
	if l > 0 && l < limitEnd {
		return limitNames[l]
	}
	return "unnamed limit"
}
