// Package cluster is the replicated lock service: a [Node] is one member of a
// cluster, in this process, and implements backend.Backend.
//
//	node, err := cluster.Open(cluster.Config{
//		ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600",
//		Join: []string{"10.0.0.2:7600", "10.0.0.3:7600"}, BootstrapExpect: 3, ClusterKey: key,
//	})
//	...
//	defer node.Close()
//	client, err := lockapi.New(node, lockapi.Options{})
//
// docs/ARCHITECTURE.md has the way of an acquire, file by file, and a table of the packages in internal, which parts.go connects.
//
// # Answers and repeats
//
// A follower learns that an entry is committed with the next append, which an idle leader sends after 50 to 100 ms. So the
// leader returns the outcomes, and the first answer counts. The two must be equal, or one of the nodes is wrong.
// Responding only after the local apply would be simpler, but a follower applies an entry only
// after it has stored it: a slow or full disk would then delay every client of that follower.
//
// Every answer is the outcome of a committed entry. There is no other source: a
// leader that was deposed without knowing it cannot acknowledge anything, because
// its proposals are not committed.
//
// The outcome of a command that was sent is unknown until it is answered. The command
// is sent again on a new route, when the leader refuses it, after a second without an
// answer, and after a snapshot was installed in place of its entry, unless the answer
// is found in the snapshot. (Acquires are not looked up there, because their answer
// also says when the session was last renewed.) The lock machine recognizes repeats.
//
// The node that founds a cluster is at first its only voter. Until a majority of the
// founding nodes are voters, it accepts no commands from clients: what it acknowledged
// would be on one disk only.
//
// A node whose state cannot be trusted stops for good ([Node.Err]): if an entry does
// not decode, if its log cannot be written, or if a majority has another state. It closes
// its streams, applies and answers nothing more, and closes Done. A node that differs from
// another one answers nothing until a majority has decided which of them is wrong. The
// argument is in internal/replication/machine.
//
// # Time
//
// Machine time is counted by the leader and stamped into entries. The rules are in
// internal/replication/leader/clock.go, with the numbers (T2 to T5) by which other files cite them.
// A leader begins with a takeover, a committed command whose outcome gives the term of
// its own entry and the machine time at it. Every later entry is stamped with that term.
// An entry that is committed in another term does not advance machine time.
//
// # What it does not do
//
// It encrypts only with Config.Credentials, or with those of Config.Port. Attach is the only check whether a caller
// may speak for a session. Close does not hand over the leadership; Stop does.
package cluster
