// Package etcd is a lockapi backend that stores locks in an existing etcd cluster.
//
//	client, err := lockapi.Open(ctx, "etcd://10.0.0.1,10.0.0.2,10.0.0.3", lockapi.Options{})
//
// # URLs
//
//	etcd://USER:PASSWORD@HOST:PORT,HOST:PORT,HOST:PORT?prefix=PREFIX
//
// One reachable server is enough; list more for failover. The default port is 2379. etcds://
// enables TLS, and so do ca, cert and key:
//
//	prefix     prepended to all keys; the user needs read and write permission on it
//	ca         PEM file with the CA that issued the servers' certificates
//	cert, key  PEM files with the client's certificate and private key
//
// The servers must run etcd 3.4 or later. For a lockd node, use lockd://HOST:PORT and package
// remote instead.
//
// # Guarantees
//
//   - Locks are granted in FIFO order and survive the failure of a minority of the servers.
//   - lockd shares its queues with etcdctl lock and with the Mutex of etcd's Go client, so they
//     exclude each other. Their keys count as an exclusive lock, or as all permits of a semaphore.
//   - Fencing tokens are etcd revisions, and increase with each holder.
//   - A delayed release cannot free a newer hold.
//   - A session is an etcd lease that outlives the client's local lease. If a process dies, its
//     locks are free after 1.25 times its TTL (at least the TTL plus a second, in whole seconds),
//     and never earlier. A new etcd leader restarts that period.
//
// # What breaks them
//
//   - The process is paused: its lease expires and other clients get the locks. The client detects
//     this by its own clock, but only the fencing token protects a write that follows the check.
//   - Another client revokes the lease or deletes a key (etcdctl del). The holder detects a
//     revocation immediately and a deletion at the next renewal. Until then there can be two
//     holders.
//   - etcd is restored from a backup: locks and tokens revert to the backup's revision. Stop all
//     clients first.
//
// # Limitations
//
//   - MinHold is not supported, because all of a client's keys end with its lease.
//   - Other etcd clients treat the lock a and the locks under a/ as one: etcdctl lock a waits for
//     them all. To lockd they are independent.
//   - Inspect does not show how long other processes have been holding or waiting. A list reads all
//     lock names with its prefix.
package etcd
