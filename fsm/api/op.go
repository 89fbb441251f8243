package api

import "strconv"

// Op is a command's operation. Its values are part of the wire and log formats.
//
// Every [Command] has Op and Identity. One that a session sends also has Session, Seq, Mark and
// Seen, and any other has Nonce. Each op's comment lists the rest, and a test compares the lists
// with the encoding:
//
//	fields   the other fields of Command that it uses
//	options  those that most of its commands leave zero
//	behalf   those that it uses only on behalf of another: see [Behalf]
//	result   the fields and methods of [Result] that describe its success
type Op uint8

const (
	_ Op = iota

	// OpOpen opens a session. A retry with an open session's nonce returns that session. A delayed
	// duplicate of an ended session's open gets StatusSessionGone. On a backend whose sessions do
	// not expire, Wait is how long a grant waits for a paused client, and is not encoded.
	//
	//	fields   Secret, TTL, Label
	//	result   Session
	OpOpen

	// OpAttach authenticates the sender with the session's secret, renews the session and resends
	// its unacknowledged events. It is numbered like a renewal.
	//
	//	fields   Secret, Nonce, Observed
	//	result   Session, LastEvent
	OpAttach

	// OpRenew renews the session and resends its unacknowledged events. Its Seq is a renewal
	// number, which the response echoes.
	//
	//	result   Session, LastEvent
	OpRenew

	// OpClose ends the session, releasing its holds and withdrawing its waits.
	//
	//	fields   Orphaned, Job, Clock
	OpClose

	// OpAcquire acquires all of its names, or none. It serves mutexes, read-write locks and
	// semaphores alike: see LockSpec. If the owner already holds a name, that hold gets another
	// grant (re-entry).
	//
	//	fields   Specs, Owner, Wait, MaxHold
	//	options  MinHold, Within, Converts, HoldKey, Manual, Need, MaxWaiters, Salt, Detect, Notify,
	//	         Resume, Stage, Job, Clock
	//	behalf   Behalf, Nonce, Expires, Proof, For, Secret
	//	result   Grant, Token, Rest, Until, Count, Session, Includes, Tick
	OpAcquire

	// OpRelease ends a grant. On behalf of another, Specs has one of the grant's names.
	//
	//	fields   Grant
	//	options  Void, Frees, Job, Clock
	//	behalf   Behalf, Specs, Proof, Own, Parks, For, Secret
	//	result   Grant, Token, Count
	OpRelease

	// OpExtend moves a grant's deadline to MaxHold from now, but never earlier. On behalf of
	// another, Specs has one of the grant's names.
	//
	//	fields   Grant, MaxHold
	//	behalf   Behalf, Specs, Proof, For, Secret
	//	result   Grant, Token, Until
	OpExtend

	// OpAbandon withdraws the acquire whose seq is Target. A waiting acquire leaves the queue, a
	// granted one is released, and one that has not arrived will never execute. It withdraws an
	// OpDetach likewise: its locks are freed, unless they are resumed or have an earlier ticket.
	//
	//	fields   Target
	OpAbandon

	// OpRead changes nothing. Its outcome provides an index and a time to read at.
	OpRead

	// OpTakeover is a new leader's first command. Its outcome reports its entry's term and the
	// machine time.
	//
	//	fields   Floor
	//	result   Term
	OpTakeover

	// OpKeyspace runs the etcd client's request that Body encodes.
	//
	//	fields   Body, Expires
	//	result   KeyspaceResponse
	OpKeyspace

	// OpForce is an operator's command, sent by a node's own session. With one name in Specs, it
	// ends that name's holds, restricted to session For and to Token if those are nonzero. Without
	// a name, it ends session For or, if Target is set, only that acquire's wait.
	//
	//	fields   Specs, For, Target, Token, LastToken, Expires
	//	result   Forced, Token, Unfinished, UnfinishedUpTo
	OpForce

	// OpRecover is one step of a recovery from a backup. Body is a keyspace request,
	// fsm.State.Inheritance, or "". MaxHold is the grace period in the last step, and Forever in
	// the others.
	//
	//	fields   Floor, Force, Past, Body, MaxHold
	OpRecover

	// OpLevel raises the state's feature level. Every node must support the new level.
	//
	//	fields   Level
	//	result   Level
	OpLevel

	// OpWrite atomically changes value holds, if they are as expected: see fsm/valuehold.go.
	//
	//	fields   Writes, Reserve, Expires
	//	result   Token, Rest
	OpWrite

	// OpStore stores Body as the value of the one lock in Specs; "" removes the value. A grant in
	// Within must hold the lock exclusively, or the status is StatusNotHeld, StatusModeConflict or
	// StatusKindConflict.
	//
	//	fields   Specs, Body, Within, Expires
	//	result   Grant, Token
	OpStore

	// OpJob changes a job other than by acquiring or releasing its lock: see JobAction.
	//
	//	fields   Job, Clock, MinHold
	//	result   Tick
	OpJob

	// OpDisconnect reports the end of the connection on which session For was attached, with the
	// OpAttach whose Nonce.Lo is Proof. See fsm/queue_absence.go.
	//
	//	fields   For, Proof
	OpDisconnect

	// OpKeep makes one of the sender's grants accept recalls, as Notify does for a new one.
	//
	//	fields   Grant
	//	result   Grant, Token, WasRecalled
	OpKeep

	// OpRecall recalls the grants of the one name in Specs that accept recalls, without joining its
	// queue. The status is StatusNotHeld if it has no holders.
	//
	//	fields   Specs
	//	result   Unfinished
	OpRecall

	// OpSupersede makes this cluster take over from others. It adds those in Past to its
	// predecessors, and raises the counters to Floor. Either can be empty.
	//
	//	fields   Past, Floor
	OpSupersede

	// OpWindDown stops all granting until the next OpTakeover, and tells the holders to stop: see
	// fsm/wind_down.go.
	//
	//	result   Unfinished
	OpWindDown

	// OpReclaim is OpAbandon for the acquire Target of session For, sent by a backend that can tell
	// that the session's client has not received the grant, and never will.
	//
	//	fields   For, Target
	OpReclaim

	// OpDetach ends a grant, whose names are in Specs, and keeps its locks for MaxHold. Meanwhile
	// an acquire with the same HoldKey can resume them: see fsm/ticket.go. The status is
	// StatusModeConflict if the grant cannot be detached.
	//
	//	fields   Grant, Specs, MaxHold
	//	options  HoldKey, Stage
	//	behalf   Behalf, Proof, For, Secret
	//	result   Grant, Token, Until, KeepsTicket, DetachedSpec
	OpDetach

	// OpFinish ends the ticket whose names are in Specs. Its locks are freed now or, if a worker
	// has resumed them, when that grant ends. The status is StatusNotHeld if the ticket is no
	// longer valid.
	//
	//	fields   Specs
	//	options  HoldKey, Stage
	OpFinish

	opEnd // one past the last op that this build knows
)

// An opInfo holds an op's static properties.
type opInfo struct {
	name  string // in logs, metrics and test data
	class Class
	opFlags
}

type opFlags uint8

const (
	fromClients   opFlags = 1 << iota // clients may send it; other ops are for nodes only
	bySession                         // sent by a session
	withSecret                        // carries a session's secret
	inGracePeriod                     // runs even during the grace period after a restore
)

// OpAttach uses a nonce although it belongs to a session, because its sender is not yet
// authenticated. With a guessable number, it could receive the response to the session's own
// renewal, and vice versa.
var ops = [opEnd]opInfo{
	0:            {"", ClassSeq, bySession}, // also for unknown ops
	OpOpen:       {"open", ClassNonce, fromClients | withSecret},
	OpAttach:     {"attach", ClassNonce, fromClients | bySession | withSecret},
	OpRenew:      {"renew", ClassRenewal, fromClients | bySession},
	OpClose:      {"close", ClassSeq, fromClients | bySession},
	OpAcquire:    {"acquire", ClassSeq, fromClients | bySession},
	OpRelease:    {"release", ClassSeq, fromClients | bySession},
	OpExtend:     {"extend", ClassSeq, fromClients | bySession},
	OpAbandon:    {"abandon", ClassSeq, fromClients | bySession},
	OpRead:       {"read", ClassNonce, inGracePeriod},
	OpTakeover:   {"takeover", ClassNonce, inGracePeriod},
	OpKeyspace:   {"keyspace", ClassSeq, bySession},
	OpForce:      {"force", ClassSeq, bySession},
	OpRecover:    {"recover", ClassNonce, inGracePeriod},
	OpLevel:      {"raise", ClassNonce, inGracePeriod},
	OpWrite:      {"write", ClassSeq, bySession},
	OpStore:      {"store", ClassSeq, fromClients | bySession},
	OpJob:        {"job", ClassSeq, fromClients | bySession},
	OpDisconnect: {"disconnect", ClassNonce, 0},
	OpKeep:       {"keep", ClassSeq, fromClients | bySession},
	OpRecall:     {"recall", ClassSeq, bySession},
	OpSupersede:  {"supersede", ClassNonce, inGracePeriod},
	OpWindDown:   {"wind-down", ClassNonce, inGracePeriod},
	OpReclaim:    {"reclaim", ClassNonce, 0},
	OpDetach:     {"detach", ClassSeq, fromClients | bySession},
	OpFinish:     {"finish", ClassSeq, fromClients | bySession},
}

func (o Op) info() opInfo {
	if o >= opEnd {
		o = 0
	}
	return ops[o]
}

func (o Op) is(t opFlags) bool { return o.info().opFlags&t != 0 }

// ClientMaySend reports whether clients may send the op.
func (o Op) ClientMaySend() bool { return o.is(fromClients) }

// BySession reports whether a session sends the op.
func (o Op) BySession() bool { return o.is(bySession) }

// AllowedInGracePeriod reports whether the op runs before fsm.State.GracePeriodEnd.
func (o Op) AllowedInGracePeriod() bool { return o.is(inGracePeriod) }

func (o Op) String() string {
	if name := o.info().name; name != "" {
		return name
	}
	return "op " + strconv.Itoa(int(o))
}
