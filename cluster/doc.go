// Package cluster embeds a lockd node in a Go program. Three or five instances of the program then
// agree on locks through Raft, without a separate server.
//
//	node, err := cluster.Open(cluster.Config{
//		ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600",
//		Join: []string{"10.0.0.2:7600", "10.0.0.3:7600"}, BootstrapExpect: 3, ClusterKey: key,
//	})
//	...
//	defer node.Close(ctx)
//	client, err := lockapi.New(node.Backend(), lockapi.Options{})
//
// Such a node serves only its own process and the other nodes, and links no gRPC. To serve remote
// clients, the lockd command, metrics and the dashboard too, open it with package
// [github.com/lockd-io/lockd/cluster/server] instead.
//
// If the instances come and go with new addresses and empty disks, use package
// [github.com/lockd-io/lockd/cluster/fleet].
//
// # Running a node
//
// [Open] returns before the cluster has formed. Requests wait until it has, and so does
// [Node.WaitHealthy]. [Node.Health] says whether locks can be granted, and [Node.Ready] is for a
// readiness probe. A node whose disk fails or whose state cannot be trusted stops permanently: exit
// when [Node.Done] is closed, and report [Node.Err].
//
// [Node.Close] transfers leadership and waits for commands in flight; [Node.Abort] does neither.
// Either way the node remains a member, and rejoins when its data directory is opened again.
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
