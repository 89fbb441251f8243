// Package fleet gives the replicas of a service distributed locks, without another service and
// without an operator. The replicas can come and go with new names, addresses and empty disks, as
// in a Kubernetes Deployment or an autoscaling group.
//
//	locks, err := fleet.Open(ctx, fleet.Config{
//		Join: strings.Split(os.Getenv("LOCKD_PEERS"), ","), // "billing-lockd:7600"
//		Key:  []byte(os.Getenv("LOCKD_FLEET_KEY")),
//		Name: os.Getenv("LOCKD_FLEET_NAME"),
//		Zone: os.Getenv("NODE_NAME"),
//	})
//	...
//	defer locks.Close(context.Background())
//	mux.Handle("/debug/lockd/", locks.Handler())
//
//	invoice := locks.Client().Mutex("invoice/17")
//	err = invoice.Do(ctx, func(ctx context.Context, token lockapi.Token) error { ... })
//
// Three replicas vote, two more keep the log as standbys, and the rest are spares. Every replica
// takes locks in the same way, and keeps them when its role changes. Traffic is encrypted and
// authenticated with the key.
//
// # What a fleet needs
//
//   - Discovery must list every running replica, ready or not. A headless Kubernetes Service needs
//     publishNotReadyAddresses.
//   - A readiness probe must use [Replica.Ready], which paces deployments. [Replica.Health] is for
//     alerts. [Open] does not wait for a cluster; only calls that need a lock do.
//   - A replica must call [Replica.Close] before it exits, as on SIGTERM. It then hands over its
//     vote. A replica that just exits counts as crashed, and is replaced after about 7 s.
//
// # What it guarantees
//
// A fleet survives any deployment that waits for readiness and for Close. With three voters, it
// survives any number of crashes that happen one at a time. One or two replicas do not survive a
// crash of the voter without its disk.
//
// A second cluster can form only in a group of replicas that can neither discover the first one nor
// be reached by it. Both then grant the same locks until they meet: see [Config.MinReplicas]. So do
// hosts that boot from old images of the data directory, at their old addresses.
//
// After quorum loss the fleet grants nothing, until an operator runs "lockd fleet recover".
// Without a [Config.DataDir], stored values and jobs end with the last replica, although fencing
// tokens keep rising. So such a fleet refuses values, detached locks and long holds: see
// [Config.Ephemeral].
package fleet
