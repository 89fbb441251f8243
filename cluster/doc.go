// Package cluster implements the replicated lock service. A [Node] is one cluster member, running
// in this process, and implements backend.Backend.
//
//	node, err := cluster.Open(cluster.Config{
//		ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600",
//		Join: []string{"10.0.0.2:7600", "10.0.0.3:7600"}, BootstrapExpect: 3, ClusterKey: key,
//	})
//	...
//	defer node.Close()
//	client, err := lockapi.New(node, lockapi.Options{})
//
// docs/ARCHITECTURE.md traces an acquire file by file and lists the internal packages, which
// parts.go wires together.
//
// # Responses and retries
//
// A follower learns that an entry is committed from the next append, which an idle leader sends
// after 50 to 100 ms. The leader therefore returns outcomes directly, and the follower uses
// whichever response comes first. If the two differ, one of the nodes has diverged. Responding only
// after the local apply would be simpler, but a follower applies an entry only after it has stored
// it: a slow or full disk would then delay every client of that follower.
//
// Every response is the outcome of a committed entry. A leader that has been deposed without
// knowing it cannot acknowledge anything, because its proposals do not commit.
//
// Once a command is sent, its outcome is unknown until the response arrives. The node resends it
// when the route changes, when the leader refuses it, after 4 s without a response, and when
// an installed snapshot covers its entry but lacks its response. (Acquires are not looked up in
// snapshots, because their response also says when the session was last renewed.) The state machine
// deduplicates retries.
//
// The bootstrap node starts as the only voter. It accepts no client commands until a quorum of the
// initial members are voters, because anything it acknowledged would be on one disk only.
//
// A node whose state cannot be trusted stops permanently ([Node.Err]): when an entry cannot be
// decoded, when its log cannot be written, or when a quorum has a different state. It closes its
// streams, stops applying and responding, and closes Done. A node that disagrees with another stops
// responding until a quorum decides which of them is wrong. See internal/replication/machine.
//
// # Time
//
// The leader keeps machine time and stamps it into entries, by rules T2 to T5 in
// internal/replication/leader/clock.go. A leader starts with a takeover, a committed command whose
// outcome gives its entry's term and machine time. Every later entry is stamped with that term. An
// entry that commits in a different term does not advance machine time.
//
// # Limitations
//
// Traffic is encrypted only if Config.Credentials or Config.Port has credentials. Only Attach
// checks that a caller may act for a session. Close does not transfer leadership; Stop does.
package cluster
