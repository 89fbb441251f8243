package fsm

import "strconv"

// Op says what a command asks for. The numbers are the wire's and the log's.
type Op uint8

const (
	_ Op = iota
	// OpOpen opens a session. A second Open with the nonce of an open session returns that
	// session.
	OpOpen
	// OpAttach proves with the secret that the sender may act for the session, renews it and
	// repeats unacknowledged events. It is numbered like a renewal.
	OpAttach
	// OpRenew renews the session and repeats unacknowledged events. Its Command.Seq is not a
	// seq, but the number of the renewal, which the answer repeats.
	OpRenew
	// OpClose ends the session: holds are released, waits withdrawn.
	OpClose
	// OpAcquire acquires all names that it wants, or none. If the owner holds a name
	// already, that hold gets another grant (re-entry).
	OpAcquire
	// OpRelease ends the grant that Command.Grant names.
	OpRelease
	// OpExtend moves the deadline of the grant to MaxHold from now, but never to an earlier
	// time.
	OpExtend
	// OpAbandon withdraws the acquire that has the seq Command.Target. If it waits, it is
	// removed from the queue; if it was granted, it is released; if it has not arrived, its
	// seq is burnt: it will not be executed.
	OpAbandon
	// OpRead changes nothing; its outcome has an index and a time to read at.
	OpRead
	// OpTakeover is a new leader's first command: its outcome has the term of its log entry and
	// the machine time.
	OpTakeover
	// OpResume starts the next incarnation of a session, for a new process that knows its
	// secret. Commands of earlier incarnations are fenced; grants and waits stay. A repeat
	// of the last Resume, with the same nonce, gets the same answer; a repeat of an earlier
	// one is fenced.
	OpResume
	// OpGuard replaces the list of prefixes, the names of Command.Specs: names that begin with one
	// are guarded. A guarded name is held only while its key in another lock service is this
	// machine's, so an acquire waits until OpConfirm grants it. The status is StatusBusy, and nothing was done, if a client
	// of etcd waits for such a name.
	OpGuard
	// OpConfirm says that the key of a guarded name, Wants[0].Name, was written for Turn after the
	// machine time Since, and lives for MaxHold from then. If MaxHold is 0, it was another's.
	OpConfirm
	// OpKeyspace is a request to the keyspace, for a client of etcd: Command.Body. Result.Body is its answer.
	OpKeyspace
	// OpForce without a name ends the session For, for an operator; or, with a Target, only the wait of that
	// acquire. Otherwise it ends the holds of Wants[0].Name; unless they are 0, only those of the session
	// For, and only the one with Token. A node's own session sends it.
	OpForce
	// OpRecover is one command of a recovery from a backup: Past, Body and, in the last one, MaxHold.
	OpRecover
	// OpLevel raises the feature level of the state to Command.Level, if it is lower. All nodes must know that level.
	OpLevel
	// OpWrite writes keys for a client of Redis, all or none: Command.Writes.
	OpWrite
	// OpStore stores Command.Body as the value of the lock Wants[0].Name, until the next one; "" removes it. One of the grants in
	// Command.Within must hold the lock exclusively, or the status is StatusNotHeld, StatusModeConflict or StatusKindConflict.
	OpStore

	opEnd // one past the last; greater ones are unknown to this build
)

// An aboutOp is what must be known of an op before it is executed.
type aboutOp struct {
	name  string // in logs, metrics and test data
	class Class
	traits
}

type traits uint8

const (
	ofClients   traits = 1 << iota // clients may send it: the others are for nodes alone
	bySession                      // an incarnation of a session sends it
	withSecret                     // which proves that the sender may act for a session
	duringQuiet                    // executed before Quiet: clients need what it does
)

// An attach has a nonce although it is for a session, because the sender has not proved the secret
// yet: with a number that can be guessed, it could get the answer to the session's own renewal, and
// the session that to the attach.
var ops = [opEnd]aboutOp{
	0:          {"", ClassSeq, bySession}, // unknown ops, too
	OpOpen:     {"open", ClassNonce, ofClients | withSecret},
	OpAttach:   {"attach", ClassNonce, ofClients | bySession | withSecret},
	OpRenew:    {"renew", ClassRenewal, ofClients | bySession},
	OpClose:    {"close", ClassSeq, ofClients | bySession},
	OpAcquire:  {"acquire", ClassSeq, ofClients | bySession},
	OpRelease:  {"release", ClassSeq, ofClients | bySession},
	OpExtend:   {"extend", ClassSeq, ofClients | bySession},
	OpAbandon:  {"abandon", ClassSeq, ofClients | bySession},
	OpRead:     {"read", ClassNonce, duringQuiet},
	OpTakeover: {"takeover", ClassNonce, duringQuiet},
	OpResume:   {"resume", ClassNonce, ofClients | withSecret},
	OpGuard:    {"guard", ClassNonce, duringQuiet},
	OpConfirm:  {"confirm", ClassNonce, 0},
	OpKeyspace: {"keyspace", ClassSeq, bySession},
	OpForce:    {"force", ClassSeq, bySession},
	OpRecover:  {"recover", ClassNonce, duringQuiet},
	OpLevel:    {"raise", ClassNonce, duringQuiet},
	OpWrite:    {"write", ClassSeq, bySession},
	OpStore:    {"store", ClassSeq, ofClients | bySession},
}

func (o Op) about() aboutOp {
	if o >= opEnd {
		o = 0
	}
	return ops[o]
}

func (o Op) is(t traits) bool { return o.about().traits&t != 0 }

// ClientMaySend tells whether clients may send an op.
func (o Op) ClientMaySend() bool { return o.is(ofClients) }

// AllowedInGracePeriod tells whether an op is executed before Quiet.
func (o Op) AllowedInGracePeriod() bool { return o.is(duringQuiet) }

func (o Op) String() string {
	if name := o.about().name; name != "" {
		return name
	}
	return "op " + strconv.Itoa(int(o))
}
