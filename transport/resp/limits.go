package resp

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/usage"
)

const (
	// bufferSize is how much is read from a connection at once. Thousands of connections are
	// mostly idle, and lock commands are short.
	bufferSize = 1 << 10
	// wordsMax is how many words a command may have: the names and arguments of a script.
	wordsMax = 1 << 10
	// commandSizeMax is the size of a command: the longest known scripts of lock clients have
	// some kilobytes, and those of job queues, which are refused by name, up to 40.
	commandSizeMax = 256 << 10
	// Before authentication a command is AUTH or HELLO (the values are those of Redis, since
	// CVE-2021-32675).
	beforeAuthWordsMax = 10
	beforeAuthSizeMax  = 16 << 10
	// pipelineMax is how many commands of one connection may be unanswered; then it is not read.
	pipelineMax = 1 << 10
	// unsentMax is how many bytes of messages wait for a connection that does not read them
	// before it is closed. (CVE-2025-21605: unread replies filled the memory.) If unanswered commands and
	// unread replies have more, the connection is not read.
	unsentMax = 1 << 20
	// replySizeMax is the size of one reply: KEYS can have half as much.
	replySizeMax = 1 << 20
	// smallReply: a reply of this size does not count before it is encoded, because its command counts for as much.
	smallReply = 1 << 10
	// replyOverhead is what each value of a reply has beside its text, at most.
	replyOverhead = 16
	// unreadStep: a connection whose client has not read less than this does not count for its identity.
	unreadStep = 16 << 10
	// batchSizeMax: replies are written together up to this size. A larger one is written by itself, and not copied.
	batchSizeMax = 64 << 10
	// callOverhead is for a command until it is answered: with its goroutine, it needs some kilobytes.
	callOverhead = 1 << 10
	// wordOverhead is what a word of a command needs beside its text: as a name, a want and a key.
	wordOverhead = 128
	// keyOverhead is what a connection needs for a watched key, or a subscription, beside the name.
	keyOverhead = 256
	// transactionKeysMax is how many keys the commands of a transaction may have, some of them several times: no
	// more than fsm.WritesMax different ones can be committed.
	transactionKeysMax = 4 * fsm.WritesMax
	// roundMax is how many clients' commands for the same keys are run one after the other, and
	// committed together: the first one waits for the last.
	roundMax = 128
	// roundTime: after its commands have taken so much CPU time, no other one joins a round.
	roundTime = 10 * time.Millisecond
	// workTime is about what one unit of data.Tx.Work takes.
	workTime = 5 * time.Nanosecond
	// workMax is more than commands of lock clients need, in such units. What needs more keeps nobody from its
	// keys, and runs alone: however many clients send such commands, they take one CPU at most.
	workMax = int(2 * time.Millisecond / workTime)
	// queuedMax is how many commands of one connection may have places in the queues of their keys:
	// more would delay those of other clients.
	queuedMax = 32
	// roundSizeMax is the size of their writes. With one more command, it must not exceed that of
	// one command of the state machine.
	roundSizeMax = fsm.KeyspaceSizeMax / 2
	// writeOverhead is about what a write needs beside its name and value.
	writeOverhead = 40
	// busyPauseMax is the longest pause after clients of other nodes have changed the same keys several times in a row.
	busyPauseMax = 10 * time.Millisecond
	// channelsMax is how many channels a connection may have, and channelSizeMax the size of the name
	// of one.
	channelsMax    = 1 << 10
	channelSizeMax = fsm.ChannelSizeMax
	// similarPatternsMax is how many places there are for different patterns with the same end, or none: all of them
	// are compared with the same messages. Identities share them as they share a resource of package usage.
	similarPatternsMax = 64
	// The next three limit one identity's subscriptions that a message visits. The hub takes a step
	// for each, even if the subscriber has no right to read the key, and all other clients' messages
	// wait meanwhile. Tracked keys and blocking commands need no such limit: a connection has at
	// most one of each for a key.
	//
	// broadSubscriptionsMax is for patterns without an end, which can match every message: enough
	// for one in each process of a large application.
	broadSubscriptionsMax = 1 << 8
	// similarSubscriptionsMax is for patterns with the same end, and for one channel of keyspace
	// events. Each valkeyrie client that waits for a lock has one.
	similarSubscriptionsMax = 1 << 10
	// channelSubscriptionsMax is for any other channel. All of an identity's connections can wait
	// for the same lock, as Redisson's do.
	channelSubscriptionsMax = usage.ConnectionsMax / 2
	// endColonsMax is how many colons a pattern's end has at most, so that a message is compared
	// with the patterns of few ends.
	endColonsMax = 4
	// stepsMax is how many steps the hub takes before it lets others have its mutex: see hub.pause.
	stepsMax = 64
	// tracksMax is how many locks are tracked for all connections; then a client is told early that one
	// may have changed.
	tracksMax = 1 << 16
	// writeTimeout is how long one write may last: then the client is gone or hangs.
	writeTimeout = 30 * time.Second
	// commandMax is how long a command waits for a leader, or at an overloaded node: most clients
	// handle a late answer better than an error. Clients are told to wait at least as long: nobody
	// waits for the answer of a later one, and it may have been sent again.
	commandMax = 10 * time.Second
	// postponeMax is how much later a command can expire because it has waited for earlier ones of
	// its connection. With the 2.5 s that a cluster gives each command, that is commandMax (S28).
	postponeMax = fsm.Duration(commandMax - 2500*time.Millisecond)
	// patienceShared: commands that arrive within this time are given up together.
	patienceShared = 100 * time.Millisecond
	// idleMax is how many goroutines wait for the next command.
	idleMax = 1 << 10
	// leaderAnswers is how long a node waits for the leader before it names itself as the master.
	// The documentation of redis-py has its clients wait for a sentinel for 100 ms. If the leader's
	// process has ended, another leads after 10 to 60.
	leaderAnswers = 80 * time.Millisecond
	// listsMax is how often a transaction may list keys, and listedMax how many there may be: as
	// many as one answer of the lock machine has.
	listsMax  = 16
	listedMax = 1000
)
