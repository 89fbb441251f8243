package usage

// Per-node limits, shared by all of the node's clients.
const (
	// ConnectionsMax limits connections. An idle client's uses a file descriptor and, with TLS and
	// its stream, up to 100 kB of resident memory.
	ConnectionsMax = 1 << 14
	// RequestsMax limits HTTP requests, gRPC calls and streams in progress. An idle stream uses
	// about 15 KB, and some etcd clients open one per lease.
	RequestsMax = 1 << 15
	// WatchesMax limits etcd watches. A client multiplexes all its watches on one stream.
	WatchesMax = 1 << 18
	// FollowersMax limits clients that follow events or the dashboard. Each has a goroutine, which
	// encodes every change to the names that it follows.
	FollowersMax = 2048
	// CommandsMax limits pending session commands. A cluster processes half that many in one to
	// three seconds.
	CommandsMax = 1 << 18
	// UnreadBytesMax limits unread replies, pages read on clients' behalf, and the state that
	// connections keep between commands.
	UnreadBytesMax = 256 << 20
	// RequestBytesMax limits the bytes of large requests that have no response yet. A node keeps
	// several copies of each, and one identity's share must leave room in the leader's inbox.
	RequestBytesMax = 32 << 20
	// PartialBytesMax limits the bytes of gRPC requests that have arrived only in part. It is
	// higher, because exceeding it costs a client its connection.
	PartialBytesMax = 128 << 20

	// Operators get an extra 1/reservePart of each limit, which must hold several pages of locks.
	reservePart = 16

	// accountsMin is the number of accounts below which idle ones are not removed.
	accountsMin = 1 << 10
)

var resourceInfo = [resources]struct {
	name, advice string
	max          int64
}{
	Connections:  {"connections", "close some, or share one for many requests", ConnectionsMax},
	Requests:     {"requests and streams in progress", "wait until some have ended, or cancel them", RequestsMax},
	Watches:      {"watches", "cancel some, or watch a prefix", WatchesMax},
	Followers:    {"clients that follow events or the dashboard", "close some", FollowersMax},
	Commands:     {"commands without a response", "wait for some responses", CommandsMax},
	RequestBytes: {"bytes of requests without a response", "wait for some responses", RequestBytesMax},
	PartialBytes: {"bytes of incomplete requests", "send fewer large requests at a time", PartialBytesMax},
	UnreadBytes: {
		"bytes of unread replies, transactions and subscriptions",
		"read the replies, or close some connections", UnreadBytesMax,
	},
}
