package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Limits that only the state machine and its drivers need. Package api has those that clients see.
const (
	// ReservationsMax bounds key reservations, which every write checks. More would help only if
	// more commands competed for keys at a time.
	ReservationsMax = 16
	// tracesMax bounds the traces of value holds, of 24 bytes each, and traceTime their age. They
	// must outlast a write's way from its node's read to its commit, or that write has to be
	// retried. At 50,000 releases per second, they last 1.3 s.
	tracesMax, traceTime = 1 << 16, 5 * api.Second
	// WaitersMax bounds the entries in all queues and, separately, their references to enclosing
	// grants.
	WaitersMax = quota.WaitersMax
	// positionVisitsMax bounds the waiters visited to find one waiter's position, since thousands
	// might ask every second. Beyond it, the queue length is reported instead.
	positionVisitsMax = 256
	// EventsMax bounds one session's unacknowledged events. A grant causes at most one, and a wait
	// two (granted, then lost). Recalls add at most one for each.
	EventsMax = api.SessionHoldsMax + 2*api.SessionWaitersMax
	// EventsResentMax bounds the events that one renewal resends, which must fit in a message.
	EventsResentMax = 256
	// ownGrantsMax is how many of a session's grants mayCloseCycle examines before it assumes that
	// one has waiters.
	ownGrantsMax = 64
	// deadlockVisitsMax bounds the holders and waiters that deadlock detection visits per entry,
	// which takes a few milliseconds and delays every client. A request that needs more is left to
	// the audit.
	deadlockVisitsMax = 10_000
	// deadlockVisitsShare is each identity's own budget once others have exhausted
	// deadlockVisitsMax.
	deadlockVisitsShare = 1000
	// auditSteps bounds the steps per auditPeriod after which the deadlock audit starts no further
	// search, to keep it below 1 % of a CPU.
	auditSteps, auditPeriod = 10_000, api.Second
	// auditSearchSteps bounds one such search. A request in a simple cycle takes three steps.
	auditSearchSteps = StepsMax / 5
	// passSearchSteps bounds the same search during a handover.
	passSearchSteps = 256
	// passScanMax is the most audited waiters that a handover scans in order to avoid that search.
	passScanMax = passSearchSteps / 4
	// auditScanMax bounds the holds that the audit passes over at one lock because they are going
	// to end.
	auditScanMax = 64
	// cyclesKept bounds a session's unacknowledged events that include a cycle, of up to 16 KB.
	cyclesKept = 8
	// waitChainHoldersMax bounds the holders of one lock that View.WaitChain examines. There can be
	// a million readers, and Apply might be blocked meanwhile.
	waitChainHoldersMax = 100
	// forcedMax bounds the grants that one OpForce ends. Each can have SpecsMax names.
	forcedMax = 100
	// LimitsMax bounds the distinct limits in use on one semaphore, as during a rollout of its
	// clients. A client with yet another limit waits.
	LimitsMax = 8
	// SweepMax bounds the expiries in one entry, so that a hundred thousand do not block commands.
	// Later entries handle the rest.
	SweepMax = 1000
	// TombstoneTTL is how long a client's idempotency key is remembered after its request has
	// ended. A client's kernel stops retransmitting two minutes after the connection is closed.
	TombstoneTTL = 300 * api.Second
	// TombstonesMax bounds the remembered keys, of about 150 bytes each. Above 3,400 keys per
	// second, the oldest are forgotten early.
	TombstonesMax = 1 << 20
	// CommandsMax bounds the commands in one entry and, with EntrySizeMax, what a decoder
	// allocates.
	CommandsMax = 1 << 14

	// DisconnectGrace is how long a disconnected waiter still blocks later requests. A live client
	// reconnects within milliseconds.
	DisconnectGrace = api.Second
	// disconnectedWaitsMax applies below api.LevelSkipsAll, where one command updates all queue
	// entries of a disconnected session. A session with more is treated as connected.
	disconnectedWaitsMax = 1024
	// YieldMax bounds how long a semaphore's waiter with a much lower limit lets others go first. A
	// rollout usually takes less.
	YieldMax = 600 * api.Second
	// yieldingMax bounds the yielding waiters that a request passes. With more, a drain is
	// worthwhile.
	yieldingMax = 32
)
