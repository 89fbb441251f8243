package resp

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

const (
	// bufferSize is the size of a connection's read buffer. It is small because lock commands are
	// short and thousands of connections are mostly idle.
	bufferSize = 1 << 10
	// argsMax limits a command's arguments, including a script's keys and arguments.
	argsMax = 1 << 10
	// commandSizeMax limits a command's size. The longest known lock scripts are a few kilobytes;
	// job queue scripts, which are rejected by name, reach 40.
	commandSizeMax = 256 << 10
	// skippedSizeMax is the size of an argument above which Redis, too, closes the connection.
	skippedSizeMax = 512 << 20
	// Before authentication, only AUTH and HELLO are expected. Redis has used these limits since
	// CVE-2021-32675.
	beforeAuthArgsMax = 10
	beforeAuthSizeMax = 16 << 10
	// pipelineMax is the number of pending commands at which the node stops reading a connection.
	pipelineMax = 1 << 10
	// unsentMax limits the bytes of unread messages, beyond which the connection is closed (in
	// CVE-2025-21605, unread replies exhausted memory). If pending commands and unread replies
	// exceed it, the node stops reading the connection.
	unsentMax = 1 << 20
	// replySizeMax limits the size of one reply. KEYS can return half as much.
	replySizeMax = 1 << 20
	// A reply of up to smallReply bytes needs no reservation, because its command is already
	// charged that much.
	smallReply = 1 << 10
	// replyOverhead is the maximum encoding overhead per value in a reply.
	replyOverhead = 16
	// unreadStep is the granularity at which unread bytes are charged to an identity. Less is free.
	unreadStep = 16 << 10
	// batchSizeMax limits a batch of replies in one write. A larger reply is written on its own,
	// without copying.
	batchSizeMax = 64 << 10
	// callOverhead is charged for each pending command, which uses a few kilobytes once it runs.
	callOverhead = 1 << 10
	// argOverhead is the memory overhead of an argument that is used as a name, a lock request and
	// a key.
	argOverhead = 128
	// keyOverhead is the memory overhead of a watched key or a subscription.
	keyOverhead = 256
	// transactionKeysMax limits the keys in a transaction, counting duplicates. At most
	// api.WritesMax distinct keys can be committed.
	transactionKeysMax = 4 * api.WritesMax
	// batchMax limits the commands in a batch, so that thousands of connections use several CPUs.
	batchMax = 256
	// gatherMin is how many of an identity's commands must be in flight before a batch waits for
	// more. With fewer, latency matters more than CPU time.
	gatherMin = 4
	// These limit how long a batch waits for earlier batches, for its scripts, and for clients to
	// accept its replies. They allow for a saturated host, where breaking up a batch hurts most.
	batchWaitMin        = 20 * time.Millisecond
	batchWaitPerCommand = 500 * time.Microsecond
	// unbatchedTime is how long a connection stays out of batches after the state machine has
	// rejected one of its commands, since each rejection costs a batch another commit.
	unbatchedTime = 10 * time.Second
	// contendedTime is how long a connection's groups end at other protocols' locks after one has
	// lost although it had read the latest keys.
	contendedTime = commandMax
	// roundMax limits the groups in a round. The first one has to wait for the last.
	roundMax = 128
	// roundTime is the CPU time after which a round admits no more commands.
	roundTime = 10 * time.Millisecond
	// workTime is the approximate duration of one unit of data.Tx.Work.
	workTime = 5 * time.Nanosecond
	// workMax is more work than any lock client's command needs. A command that exceeds it leaves
	// the key queues and runs alone, so all such commands together use at most one CPU.
	workMax = int(2 * time.Millisecond / workTime)
	// groupMax limits one connection's commands in the key queues. More would delay other clients.
	groupMax = 256
	// lookaheadMax limits the scripts that a group runs ahead of their turn. The round waits for
	// all of them, and each can take 50 ms.
	lookaheadMax = 8
	// popListsMax limits the lists of one blocking pop. The node announces the pop once for each,
	// ahead of other clients' announcements. Lock clients use one.
	popListsMax = 16
	// lossesMax is how often a group's keys can change before each further conflict halves it.
	// That leaves it several attempts with a reservation.
	lossesMax = 4
	// idleCallsMax limits the room for commands that an idle connection keeps.
	idleCallsMax = 8
	// roundSizeMax limits the size of a round's writes. It leaves room for one more command in the
	// state machine command. If that needs more, the round is rejected, and each runs alone.
	roundSizeMax = api.KeyspaceSizeMax / 2
	// writeOverhead is the approximate size of a write, excluding its name and value.
	writeOverhead = 40
	// busyPauseMax is the longest backoff after repeated conflicts with other nodes' clients.
	busyPauseMax = 10 * time.Millisecond
	// channelsMax limits a connection's subscriptions, and channelSizeMax the length of a channel
	// name.
	channelsMax    = 1 << 10
	channelSizeMax = api.ChannelSizeMax
	// similarPatternsMax limits the total cost of distinct patterns with the same suffix (or none),
	// which are all matched against the same messages. Identities share it like a resource in
	// package usage.
	similarPatternsMax = 64
	// The next three limit how many of one identity's subscriptions a message visits. The hub takes
	// a step for each, even if the subscriber cannot read the key, and all other messages wait
	// meanwhile. Tracked keys and blocking commands need no such limit: a connection has at most
	// one of each per key.
	//
	// broadSubscriptionsMax applies to patterns without a suffix, which can match every message. It
	// allows one per process of a large application.
	broadSubscriptionsMax = 1 << 8
	// similarSubscriptionsMax applies to patterns with the same suffix, and to one keyspace event
	// channel. Each waiting valkeyrie client has one such subscription.
	similarSubscriptionsMax = 1 << 10
	// channelSubscriptionsMax applies to any other channel. All of an identity's connections can
	// wait for the same lock, as Redisson's do.
	channelSubscriptionsMax = usage.ConnectionsMax / 2
	// suffixColonsMax limits the colons in a pattern's suffix, so that a message is looked up under
	// only a few suffixes.
	suffixColonsMax = 4
	// tracksMax limits the locks tracked across all connections. Beyond it, keys are invalidated
	// early.
	tracksMax = 1 << 16
	// blockedNamesMax limits the blocked names that a node remembers for subscriptions that name no
	// key, to 32 MiB. Other clients are notified without it.
	blockedNamesMax = 1 << 16
	// unblockedBatchSize is how many of those names fit into one command, whatever their length.
	unblockedBatchSize = 128
	// writeTimeout bounds one write, after which the client is presumed dead or hung.
	writeTimeout = 30 * time.Second
	// commandMax is how long a command waits for a leader or for an overloaded node, since most
	// clients handle a late reply better than an error. Clients should use at least this timeout.
	// An older command is presumed abandoned, and might have been retried.
	commandMax = 10 * time.Second
	// postponeMax limits how far all waits for earlier commands of the same connection can postpone
	// a command's expiry. Together with the 2.5 s that a cluster allows each command, it equals
	// commandMax (S28).
	postponeMax = api.Duration(commandMax - 2500*time.Millisecond)
	// Commands that arrive within deadlineWindow share one deadline.
	deadlineWindow = 100 * time.Millisecond
	// idleMax limits the idle worker goroutines.
	idleMax = 1 << 10
	// leaderProbeTimeout is how long a node waits for the leader before it reports itself as the
	// master. The redis-py documentation uses a sentinel timeout of 100 ms. After the leader's
	// process exits, failover takes 10 to 60 ms.
	leaderProbeTimeout = 80 * time.Millisecond
	// listsMax limits how often a transaction can list keys. listedMax limits the keys per listing
	// to what one state machine response holds.
	listsMax  = 16
	listedMax = 1000
	// scanCountDefault is ten times Redis's, because each page costs a round trip to a quorum.
	scanCountDefault = 100
	// A page grows to the names visited so far, divided by scanGrowthDivisor. A scan with a low
	// COUNT would otherwise never overtake clients that lock ever higher names, such as order IDs.
	scanGrowthDivisor = 16
	// scanSizeMax limits a page to what one DEL can delete.
	scanSizeMax = roundSizeMax
	// scanPatternSizeMax fits the longest name with every byte escaped.
	scanPatternSizeMax = 2 * api.NameSizeMax
	// scanCostMax limits the matching for one page, in units of pattern.cost. It exceeds the cost
	// of any pattern.
	scanCostMax = 10 * scanPatternSizeMax
	// bookmarksMax limits a node's SCAN positions to 5 MiB. An unfinished iteration has two.
	bookmarksMax = 1 << 12
)

// Bounds on the log of refusals, which any client can cause at any rate.
const (
	refusalLogInterval      = time.Minute
	refusalReasonSizeMax    = 256 // bytes
	refusalLinesMax         = 64  // per interval
	identityRefusalLinesMax = 8   // per interval, so that one client does not hide another's refusals
)

// watchedMax is the number of keys that a connection can watch. Each is a condition of the commit,
// and the transaction's own keys need room too.
const watchedMax = api.WritesMax / 2
