package api

import "strconv"

// Op is a command's operation. Its values are part of the wire and log formats.
type Op uint8

const (
	_ Op = iota
	// OpOpen opens a session. A retry with an open session's nonce returns that session. A
	// delayed duplicate of an ended session's open gets StatusSessionGone.
	OpOpen
	// OpAttach authenticates the sender with the session's secret, renews the session and resends
	// its unacknowledged events. It is numbered like a renewal.
	OpAttach
	// OpRenew renews the session and resends its unacknowledged events. Its Command.Seq is a
	// renewal number, which the response echoes.
	OpRenew
	// OpClose ends the session, releasing its holds and withdrawing its waits.
	OpClose
	// OpAcquire acquires all of its names, or none. If the owner already holds a name, that hold
	// gets another grant (re-entry).
	OpAcquire
	// OpRelease ends the grant that Command.Grant names.
	OpRelease
	// OpExtend moves the grant's deadline to MaxHold from now, but never earlier.
	OpExtend
	// OpAbandon withdraws the acquire whose seq is Command.Target. A waiting acquire leaves the
	// queue, a granted one is released, and one that has not arrived will never execute.
	OpAbandon
	// OpRead changes nothing. Its outcome provides an index and a time to read at.
	OpRead
	// OpTakeover is a new leader's first command. Its outcome reports its entry's term and the
	// machine time. It can carry a Command.Floor.
	OpTakeover
	// OpGuard replaces the guarded prefixes with the names in Command.Specs. A guarded name is held
	// only while lockd owns its key in a Redis server, so an acquire waits until OpConfirm grants
	// it. If an etcd client waits for such a name, the status is StatusBusy and nothing changes.
	OpGuard
	// OpConfirm reports that the key of the guarded name Specs[0].Name was written for Turn after
	// machine time Since, with a TTL of MaxHold. A MaxHold of 0 means that another client holds the
	// key.
	OpConfirm
	// OpKeyspace runs an etcd client's request, Command.Body. Result.Body is the response.
	OpKeyspace
	// OpForce is an operator's command, sent by a node's own session. With a name, it ends the
	// holds of Specs[0].Name, restricted to session For and to Token if those are nonzero. Without
	// a name, it ends session For or, if Target is set, only that acquire's wait.
	OpForce
	// OpRecover is one step of a recovery from a backup. It uses Floor, Force, Past, Body and, in
	// the last step, MaxHold.
	OpRecover
	// OpLevel raises the state's feature level to Command.Level. Every node must support that
	// level.
	OpLevel
	// OpWrite atomically applies Command.Writes for a Redis client.
	OpWrite
	// OpStore stores Command.Body as the value of the lock Specs[0].Name; "" removes the value. A
	// grant in Command.Within must hold the lock exclusively, or the status is StatusNotHeld,
	// StatusModeConflict or StatusKindConflict.
	OpStore
	// OpJob changes a job other than by acquiring or releasing its lock: see JobAction. It uses Job
	// and, like an acquire, MinHold.
	OpJob
	// OpDisconnect reports the end of the connection on which session Command.For was attached,
	// with the OpAttach whose Nonce.Lo is Command.Proof. See fsm/queue_absence.go.
	OpDisconnect
	// OpKeep declares that the sender is using Command.Grant, and accepts recalls for it. A cached
	// grant becomes an ordinary one, with Command.Token, which must be in its block.
	// Result.WasRecalled reports whether the grant was already recalled.
	OpKeep
	// OpRecall recalls the cached grants of Specs[0].Name without joining its queue and, with
	// Command.Notify, all that accept recalls. The status is StatusNotHeld if it has no holders. If
	// Result.Position is 1, some remain, and the sender must send another.
	OpRecall
	// OpSupersede makes this cluster take over from others. It adds those in Command.Past to its
	// predecessors, and raises the counters to Command.Floor. Either can be empty.
	OpSupersede
	// OpWindDown stops all granting until the next OpTakeover, and tells the holders to stop: see
	// fsm/wind_down.go. If Result.Position is 1, some remain, and the sender must send another.
	OpWindDown
	// OpReclaim is OpAbandon for the acquire Command.Target of session Command.For, sent by a
	// backend that can tell that the session's client has not received the grant, and never will.
	OpReclaim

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
	OpGuard:      {"guard", ClassNonce, inGracePeriod},
	OpConfirm:    {"confirm", ClassNonce, 0},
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
