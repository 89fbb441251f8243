package api

// LimitID names a limit on the wire.
type LimitID uint8

// Limits of commands and views. A command that would exceed one changes nothing, and is rejected
// with StatusLimit or StatusInvalid, and the limit's ID.
const (
	// NameSizeMax bounds a name, so that many fit in one message.
	NameSizeMax = 512
	// ChannelSizeMax bounds a channel name: a lock name plus the affixes that clients add.
	ChannelSizeMax = NameSizeMax + 64
	// OwnerSizeMax bounds an owner, which is only an ID.
	OwnerSizeMax = 128
	// ValueSizeMax bounds a value hold's value, which names one holder or lists several.
	ValueSizeMax = 32 << 10
	// ShownSizeMax bounds the displayed part of a key's value. An operator's note fits (see
	// admin.Note). A page of locks or a batch of events can contain a thousand.
	ShownSizeMax = 2 << 10
	// StoredSizeMax bounds a stored value, which is a checkpoint or an address, not a file.
	StoredSizeMax = 4 << 10
	// LabelSizeMax bounds a label, typically host/pid/program, which listings show in a column.
	LabelSizeMax = 128
	// IdentitySizeMax bounds an identity: a name in a policy, an address, or a certificate's DNS
	// name.
	IdentitySizeMax = 256
	// SpecsMax bounds the names in one acquire.
	SpecsMax = 64
	// WindowSize is how many responses a session keeps, and so how many commands it can have in
	// flight.
	WindowSize = 1024
	// ReentryMax bounds the grants in one hold. More probably indicate a leak.
	ReentryMax = 1024
	// SessionHoldsMax bounds one session's grants. A single command might scan them all (see
	// fsm/session_window.go).
	SessionHoldsMax = 1 << 16
	// KeyTTLMax is the TTL of a key that never expires.
	KeyTTLMax Duration = 1 << 62
	// WritesMax bounds the keys in one OpWrite. A client might renew a hundred locks atomically.
	WritesMax = 1024
	// SessionWaitersMax bounds one session's queue entries, one per name of a waiting acquire. Each
	// wait becomes an event, and a single command might scan those too.
	SessionWaitersMax = 1 << 16
	// NameWaitersMax bounds the length of one queue.
	NameWaitersMax = 1 << 16
	// OwnerWaitersMax bounds one owner's entries in one lock's queue, which are all checked for
	// re-entry when the owner gets the lock. Acquires without an explicit owner each get a
	// different one. It also bounds the waiting duplicates of one request, which end together.
	OwnerWaitersMax = 64
	// ListedMax bounds the holders, and the waiters, listed for one name. The counts remain totals.
	ListedMax = 1000
	// PageHoldsMax bounds the holders and waiters in one page of names, which must fit in a
	// message.
	PageHoldsMax = 4096
	// WithinMax bounds the nesting depth of an acquire.
	WithinMax = 64
	// LinksMax bounds the links reported for a deadlock.
	LinksMax = 16
	// RunOutputSizeMax bounds a run's output: enough for an error and a short stack trace.
	RunOutputSizeMax = 4 << 10
	// RunWhySizeMax bounds the reason for a run: a sentence, or the URL of a pipeline.
	RunWhySizeMax = 256
	// EntrySizeMax bounds an entry, so that an append does not delay heartbeats.
	EntrySizeMax = 256 << 10
	// KeyspaceSizeMax bounds an encoded keyspace request or OpWrite, several of which must fit in
	// an entry.
	KeyspaceSizeMax = EntrySizeMax / 2
	// TTLMin allows for three renewals over a network.
	TTLMin = 500 * Millisecond
	// TTLMax is the longest that a crashed client can hold its locks.
	TTLMax = 24 * Hour
	// WaitMax and MaxHoldMax prevent an Instant from overflowing.
	WaitMax    = 365 * 24 * Hour
	MaxHoldMax = 365 * 24 * Hour
	// JobIntervalMax allows for a yearly job.
	JobIntervalMax = 400 * 24 * Hour
	// TickSkewMax is how far a tick's time can be from its node's. A host whose clock is further
	// ahead would run every slot that much early.
	TickSkewMax = 120 * Second
	// RolloutMax is how long a deployment's old and new schedules may both tick without an alarm.
	RolloutMax = 600 * Second
)

const (
	// ExpressionSizeMax and ZoneSizeMax bound a schedule, which is never evicted.
	ExpressionSizeMax = 128
	ZoneSizeMax       = 64
	// SlotsKept is how many of a job's latest slots readers see.
	SlotsKept = 20
	// StreaksKept is how many of a job's latest schedules are compared.
	StreaksKept = 3
	// CauseSizeMax bounds a node's explanation of an invalid schedule.
	CauseSizeMax = 256
)

// IDs of limits and malformed fields. Their values are part of the wire format.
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
	LimitKeyspace
	LimitMinHold
	LimitWithin
	LimitStored
	LimitStoredAll
	LimitJobs
	LimitJobInterval
	LimitRun
	LimitSchedule
	LimitOwnerWaiters
	LimitQueueShare
	limitEnd
)

var limitNames = [limitEnd]string{
	LimitName:           "name: 1..512 bytes of UTF-8, no NUL",
	LimitOwner:          "owner: at most 128 bytes of UTF-8, no NUL",
	LimitLabel:          "label: at most 128 bytes of UTF-8, no NUL",
	LimitSpecs:          "names per acquire: 1..64, all distinct",
	LimitReentry:        "grants per hold: 1024",
	LimitSessions:       "sessions: 1048576",
	LimitSessionHolds:   "grants per session: 65536",
	LimitSessionWaiters: "queue entries per session: 65536",
	LimitNameWaiters:    "waiters per name: 65536",
	LimitOwnerWaiters:   "waiters per name with the same owner or request: 64",
	LimitQueueShare:     "waiters of an identity that joins a queue of 32768 or more: one per free position",
	LimitWaiters:        "total waiters: 1048576",
	LimitGrants:         "total grants: 2097152",
	LimitTTL:            "session TTL: 500ms..24h",
	LimitWait:           "wait: 0..8760h, or forever",
	LimitMaxHold:        "max hold: 0..8760h",
	LimitPermits:        "permits: 1..limit of a semaphore, 0 of a lock",
	LimitKeyBytes:       "values of all keys: 256 MiB",
	LimitValue:          "value of a key: at most 32 KiB",
	LimitKeyspace:       "writes per request: well formed, at most 128 KiB and 1024 keys",
	LimitWithin:         "enclosing grants per acquire: 64",
	LimitMinHold:        "min hold: 0..8760h, and not above max hold",
	LimitSecret:         "secret: 32 random bytes, not all zero",
	LimitStored:         "value of a lock: at most 4096 bytes",
	LimitStoredAll:      "values of all locks, with their names: 64 MiB",
	LimitJobs:           "jobs with a schedule or an expectation: 2048",
	LimitJobInterval:    "expectation, time limit and grace period of a job: 0..400d",
	LimitSchedule:       "schedule: 1..128 bytes; its time zone: 64 bytes, within a day of UTC; its window: 0..400d",
	LimitRun:            "host and user of a run: 128 bytes of UTF-8; its reason: 256; its output: 4096 bytes",
}

// String returns the limit's name and bounds.
func (l LimitID) String() string {
	if l > 0 && l < limitEnd {
		return limitNames[l]
	}
	return "unnamed limit"
}
