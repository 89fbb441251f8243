// Package server embeds a lockd node in each of three or five processes with fixed addresses and
// persistent disks. It is what "lockd serve" runs. If the processes come and go, use package
// [github.com/lockd-io/lockd/cluster/fleet], which has the same methods. But here
// [Server.Ready] fails without a quorum, so keep it out of the application's probes.
//
//	locks, err := server.Open(server.Config{
//		Node: cluster.Config{
//			ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600", BootstrapExpect: 3,
//			Join: []string{"10.0.0.1:7600", "10.0.0.2:7600", "10.0.0.3:7600"}, // every member
//		},
//		Key: []byte(os.Getenv("LOCKD_FLEET_KEY")),
//	})
//	...
//	defer locks.Close(context.Background())
//	err = locks.Client().Mutex("invoice/17").Do(ctx, bill)
//
// The node's port always serves gRPC and HTTP: lockd's clients, every lockd command including top
// and doctor, /metrics, /healthz, /readyz, and the dashboard at /ui. The Redis and etcd protocols
// are served, and linked, only if the program lists them in [Config.Protocols].
//
// # Security
//
// Without TLS or a policy, every client that reaches the port may do everything, even release other
// clients' locks. So an address other than loopback requires [Config.Insecure] or TLS: from
// [Config.Key], or from your own CA, with [cluster.Config.Credentials] and a ClusterKey. With TLS,
// a client needs the key, or a certificate from that CA. With [Config.PolicyFile], it has the
// rights that the policy gives it.
//
// # Closing
//
// Call [Server.Close] on SIGTERM, so that no client waits for a timeout. If the node fails
// ([Server.Done]), close the server and exit.
package server
