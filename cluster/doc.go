// Package cluster implements a lockd node, without gRPC or HTTP. To embed lockd, start with a
// package that builds on it: [github.com/lockd-io/lockd/cluster/server] for three or five fixed
// members, or [github.com/lockd-io/lockd/cluster/fleet] for replicas that come and go.
//
// A node from [Open] serves only its own process and the other nodes. No lockd command can reach
// it, so even replacing a lost disk takes code that calls [Node.Admin].
//
//	node, err := cluster.Open(cluster.Config{
//		ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600",
//		Join: []string{"10.0.0.1:7600", "10.0.0.2:7600", "10.0.0.3:7600"}, // every member
//		BootstrapExpect: 3, ClusterKey: key,
//	})
//	...
//	defer node.Close(ctx)
//	client, err := lockapi.New(node.Backend(), lockapi.Options{})
//
// # Running a node
//
// [Open] returns before the cluster has formed. Requests wait until it has, and so does
// [Node.WaitHealthy]. [Node.Health] says whether locks can be granted: use it for alerts, and not
// for the application's probes. A node whose disk fails or whose state cannot be trusted stops
// permanently: exit when [Node.Done] is closed, and report [Node.Err].
//
// [Node.Close] transfers leadership and waits for commands in flight; [Node.Abort] does neither.
// Either way the node remains a member, and rejoins when its data directory is opened again.
//
// # Fixed members or a fleet
//
// By default the members are fixed: only an operator changes them. With [Config.Voters] the nodes
// are a fleet, and add and replace members themselves. [Open] makes that choice once. In the
// source, membership.go lists what differs, and fixed.go and fleet.go implement it.
//
// # Operating a node
//
// node.Admin() has what the lockd command does over HTTP: status, metrics, membership changes,
// backups and upgrades. See package [github.com/lockd-io/lockd/lockapi/admin], which is not stable.
//
// # Security
//
// Nodes authenticate each other with [Config.ClusterKey]. Traffic is encrypted only with
// [Config.Credentials]. The node trusts its own process: no policy applies to its methods.
package cluster
