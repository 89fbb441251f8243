// Package server opens a lockd node and serves it to other processes. It is what "lockd serve"
// runs, for programs that embed a node.
//
//	s, err := server.Open(server.Config{
//		Node: cluster.Config{
//			ID: "a", DataDir: "/var/lib/app/locks", Listen: "10.0.0.1:7600",
//			Join: peers, BootstrapExpect: 3, ClusterKey: key, Credentials: credentials,
//		},
//		Protocols: []server.Protocol{etcd.Protocol{}},
//	})
//	...
//	defer s.Close(ctx)
//	client, err := lockapi.New(s.Node().Backend(), lockapi.Options{})
//
// The node's port always serves gRPC and HTTP: lockd's clients, every lockd command including top
// and doctor, /metrics, /healthz, /readyz, and the dashboard at /ui. The Redis and etcd protocols
// are served, and linked, only if the program lists them in [Config.Protocols].
//
// # Security
//
// The cluster key authenticates nodes, not clients. Without TLS or a policy, every client that
// reaches the port may do everything, even release other clients' locks. So an address other than
// loopback requires TLS ([cluster.Config.Credentials], from package lockapi/certs) or
// [Config.Insecure]. With TLS, a client needs a certificate from the same CA, or the Redis password
// if there is one. With [Config.PolicyFile], it has the rights that the policy gives it.
//
// # Closing
//
// Call [Server.Close] on SIGTERM, so that no client waits for a timeout. If the node fails
// ([cluster.Node.Done]), close the server and exit.
package server
