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
//	prefix     prepended to all keys; without it, a lock's key is its name
//	ephemeral  true accepts a server that can forget held locks, as for a test
//	durable    true declares that a hosted server keeps every write through a restart
//	ca         PEM file with the CA that issued the server's certificate
//	cert, key  PEM files with the client's certificate and private key
//	sentinel_username, sentinel_password
//
// A sentinel has a second to respond. For a slow network, set dial_timeout and read_timeout.
//
// The server must run Redis 5 or later (tested with 6.2 to 8.8), or Valkey. For a lockd node, use
// lockd://HOST:PORT and package remote instead. With ACLs, the user needs
//
//	~PREFIX* &lockd:released:PREFIX* +@read +@write +@scripting +@pubsub +@connection
//	+time +info +cluster|shards +cluster|slots
//
// and a sentinel's user needs
//
//	&* +@connection +subscribe +sentinel|get-master-addr-by-name +sentinel|sentinels
//
// Before its first grant, a client checks the store. If the keyspace is split, as behind a sharding
// proxy, or a command behaves wrongly, its acquires return ErrUnsupported.
//
// Unless the URL has ephemeral=true, each new connection also reads the server's settings. Acquires
// return ErrUnsupported if it has a maxmemory and a policy other than noeviction. Without an
// append-only file, they do so for a TTL or a MinHold above 10 s. They also do so if INFO lacks a
// field that this needs. Nothing is granted for 12.5 s after the start of a server that lacks that
// file or the token counter: an acquire waits, and a try returns ErrUnavailable. Renewals and
// releases continue. Redlock counts such a server as down. durable=true leaves only the check of
// eviction.
//
// Share one client between all goroutines: their acquires and releases then share round trips. It
// reloads changed PEM files.
//
// # Guarantees
//
// As long as Redis keeps its keys:
//
//   - Locks exclude each other, and clients that lock with SET name value NX PX. Any other key with
//     a lock's name counts as a held lock.
//   - Fencing tokens are unique and increase.
//   - If a process dies or loses a grant, its locks are free within 1.25 times its TTL, or when a
//     longer MinHold expires.
//   - Processes that wait for a single exclusive lock get it in FIFO order, even after its holder
//     has died, except with Redlock. A client keeps its position if its oldest wait times out.
//   - A client's goroutines that wait with the same request are served in order, except an owner
//     that already holds one of the locks.
//   - Such a process holds back the readers that come after it, except reentrant and nested ones.
//   - Redlock tolerates the failure of a minority of its servers.
//
// If Redis has lost a key, the holder's next renewal, release or extension reports that, unless an
// earlier attempt of that release went unanswered.
//
// # Safety
//
// Invariant: a hold's key is on a quorum of the servers until its holder has released it or its
// local lease has ended, and its token is in their counters.
//
// Assumptions:
//
//   - Each server has one keyspace, and its commands behave like Redis's. Enforced by
//     server.check.
//   - Every response follows a recent renewal of the session's keys. Enforced by lockFresh.
//   - A script that fails has announced nothing that it has not written. Enforced by scripts.go.
//   - No release removes a hold that it cannot parse. Enforced by layout.go.
//   - A delayed script or handoff affects no later hold. Enforced by identify, handedOff and
//     renewScript.
//   - The remaining keys of a lost grant outlast its local lease. Enforced by lose.
//   - A client learns of a loss before it counts the response that follows. Left to the user: "A
//     ValidUntil that was read at that very moment" in docs/reference/backends.md.
//   - Redlock writes a token to a quorum before any of its keys can expire. Enforced by request.
//   - No eviction or empty restart ends a key that a new grant would contradict. Enforced by
//     server.mayGrant.
//   - No failover, lost write, DEL or clock jump ends a key early. Left to the user: "It does not
//     hold if" in docs/reference/backends.md.
//   - A server that has lost its counter has a clock that is ahead of all earlier tokens. Left to
//     the user: "After a loss, tokens come from the clock" in docs/reference/backends.md.
//   - A paused holder does no harm. Left to the user: "Protect a resource" in
//     docs/guide/fencing.md.
//
// # Limitations
//
//   - Other waits are not fair between processes. Readers can starve a writer that uses Redlock or
//     waits for several locks.
//   - Redlock does not support semaphores.
//   - In a Redis Cluster, names that are acquired together must share a {TAG}. A tag in the prefix
//     puts all names on one server.
//   - While a slot moves key by key, its locks are renewed, but cannot be acquired or released.
//   - If the network silently drops a client's connections, its acquires and releases can stall for
//     5 s.
//   - Inspect shows all holders and this process's waiters. Of another process, it shows only the
//     first waiter for a single exclusive lock, and with Redlock none. It does not show how long
//     other processes have been holding, or how long any has been waiting.
//   - A list scans the whole database, and reads the start of each key under the prefix that has a
//     TTL. It omits a hold whose TTL was removed.
//   - go-redis logs connection failures to stderr. Disable in its logging package turns that off
//     for the whole program.
package redis
