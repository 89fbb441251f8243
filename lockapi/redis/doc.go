// Package redis is a lockapi backend that stores locks in existing Redis servers.
//
//	client, err := lockapi.Open(ctx, "redis://10.0.0.1:6379/0", lockapi.Options{})
//
// # URLs
//
//	redis://USER:PASSWORD@HOST:PORT/DB                          a single server
//	redis://HOST:PORT,HOST:PORT?mode=sentinel&master_name=NAME  the master that sentinels elect
//	redis://HOST:PORT,HOST:PORT?mode=cluster                    a Redis Cluster, by seed nodes
//	redis://HOST:PORT,HOST:PORT,HOST:PORT?mode=redlock          a quorum of independent servers
//
// Use rediss:// for TLS. These parameters are recognized; all others are passed to go-redis:
//
//	prefix     prepended to all keys
//	ca         PEM file with the CA that issued the server's certificate
//	cert, key  PEM files with the client's certificate and private key
//	sentinel_username, sentinel_password
//
// The server must run Redis 5 or later (tested with 7). For a lockd node, use lockd://HOST:PORT and
// package remote instead. With ACLs, the user needs
//
//	~PREFIX* &lockd:released:PREFIX* +@read +@write +@scripting +@pubsub +@connection +time
//
// # Guarantees
//
// As long as Redis keeps its keys:
//
//   - Locks exclude each other, and clients that lock with SET name value NX PX. Any other key with
//     a lock's name counts as a held lock.
//   - Fencing tokens are unique and increase. They do so even after data loss, unless the server's
//     clock goes back.
//   - Keys outlive the client's local lease. If a process dies, its locks are free within 1.25
//     times its TTL, or when a longer MinHold expires.
//   - Processes that wait for a single exclusive lock get it in FIFO order, even after its holder
//     has died, except with Redlock.
//   - Redlock tolerates the failure of a minority of its servers.
//
// # What breaks them
//
//   - The process is paused: its keys expire and other clients get the locks. The client detects
//     this by its own clock, but only the fencing token protects a write that follows the check.
//   - Redis restarts without persistence, or with fsync every second: held locks are lost. Until
//     the next renewal detects this and ends the grants, there can be two holders.
//   - Keys are evicted (any maxmemory-policy but noeviction) or deleted (FLUSHDB, DEL): as above.
//   - A Sentinel or Cluster failover promotes a replica that lacks the latest locks: as above.
//     Tokens still increase if both servers' clocks are correct.
//   - A server's clock jumps forward: keys expire early. Slewing is safe, unless a client's clock
//     is slewed the other way at the same time.
//   - A Redlock server restarts without its keys: a second client may reach a quorum. Keep the
//     server down for 1.25 times the longest TTL.
//
// # Limitations
//
//   - Other waits are not fair between processes, and readers can starve a writer.
//   - Redlock does not support semaphores.
//   - In a Redis Cluster, names that are acquired together must share a {TAG}. A tag in the prefix
//     puts all names on one server.
//   - Inspect shows all holders, but only this process's waiters.
//   - go-redis logs connection failures to stderr. Disable in its logging package turns that off
//     for the whole program.
package redis
