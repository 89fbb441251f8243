// Package etcd is a lockapi backend that stores locks in an existing etcd cluster.
//
//	client, err := lockapi.Open(ctx, "etcd://10.0.0.1,10.0.0.2,10.0.0.3", lockapi.Options{})
//
// # URLs
//
//	etcd://USER:PASSWORD@HOST:PORT,HOST:PORT,HOST:PORT?prefix=PREFIX
//
// One reachable server is enough; list more for failover. A client uses one of them until a request
// fails there. The default port is 2379. etcds:// enables TLS, and so do ca, cert and key:
//
//	prefix     prepended to all keys; the user needs read and write permission on it
//	ca         PEM file with the CA that issued the servers' certificates
//	cert, key  PEM files with the client's certificate and private key
//
// The files are reloaded when they change. A user logs in once, and again when etcd refuses its
// auth token.
//
// The servers must run etcd 3.4 or later. For a lockd node, use lockd://HOST:PORT and package
// remote instead.
//
// # Guarantees
//
//   - Locks are granted in FIFO order and survive the failure of a minority of the servers. A
//     request for several locks queues for each once those with earlier names are available.
//   - lockd shares its queues with etcdctl lock and with the Mutex of etcd's Go client, so they
//     exclude each other. Their keys count as an exclusive lock, or as all permits of a semaphore.
//   - Fencing tokens are etcd revisions, and increase with each holder.
//   - A session is an etcd lease. If a process dies, its locks are free after 1.25 times its TTL
//     (at least the TTL plus a second, and 1.5 times etcd's --election-timeout, in whole seconds).
//     A new etcd leader restarts that period.
//   - A release or an extension fails with ErrLost if etcd no longer has the lock's key.
//
// # Safety
//
// Invariant: a holder's key is among the compatible keys at the head of its queue until the holder
// has released it or its local lease has ended.
//
// Assumptions:
//
//   - Every response follows a recent renewal, which a quorum read in the same term has confirmed.
//     Enforced by lockFresh and keepAlive.
//   - A key whose value does not parse is compatible with no other. Enforced by contentOf.
//   - A delayed put has no effect. Enforced by write.
//   - A delayed delete spares a later key with the same name. Enforced by opDelete.
//   - A token is a revision at which the holder's key existed. Enforced by handOver and drawFor.
//   - The remaining keys of a lost session or grant outlast its local lease. Enforced by lose and
//     miss.
//   - etcd ends no lease early. Left to the user: "etcd can revoke a lease that was renewed in
//     time" in docs/reference/backends.md.
//   - No other client deletes a key or revokes a lease, and etcd is not restored from a backup.
//     Left to the user: "Deleting lockd's keys" and "Stop all clients before a restore" in
//     docs/reference/backends.md.
//   - A paused holder does no harm. Left to the user: "Protect a resource" in
//     docs/guide/fencing.md.
//
// # Limitations
//
//   - MinHold is not supported, because all of a client's keys end with its lease.
//   - Other etcd clients treat the lock a and the locks under a/ as one: etcdctl lock a waits for
//     them all. To lockd they are independent.
//   - Another program's key directly under NAME/ counts as a holder of that lock. Set a prefix if
//     the etcd cluster has other data.
//   - Inspect does not show how long other processes have been holding or waiting. A list reads all
//     lock names with its prefix.
//   - Other processes see an ended hold or wait until its key is deleted. If that takes over
//     100 ms, they can see it instead of the next holder in the same process.
package etcd
