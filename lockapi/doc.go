// Package lockapi provides distributed locks with leases, FIFO queues and fencing tokens.
//
//	import _ "github.com/lockd-io/lockd/lockapi/remote" // registers lockd://
//
//	client, err := lockapi.Open(ctx, "lockd://10.0.0.1:7600,10.0.0.2:7600", lockapi.Options{})
//	if err != nil { ... }
//	defer client.Close(ctx)
//
//	err = client.Mutex("invoices/2024").Do(ctx, func(ctx context.Context, token lockapi.Token) error {
//		return work(ctx, token) // ctx is canceled if the lock is lost
//	})
//
// To hold a lock beyond one function, call [Mutex.Acquire] and [Grant.Release] instead.
//
// The URL selects the backend, whose package you import: remote (lockd://, a cluster), local (the
// processes of one host), redis, etcd, or mem (for tests). To embed a node, pass it to [New].
//
// # Concepts
//
// A [Client] has a session: a lease with a TTL, renewed in the background. When the session ends,
// the service releases its locks. A [Mutex], [RWMutex] or [Semaphore] names a lock; an [All] names
// several, to be acquired atomically. Each successful acquire returns a [Grant] with a fencing
// [Token]. Every acquire is a separate owner, so goroutines exclude each other too. A [Job] runs
// a function once for each time in a schedule, in one of many processes.
//
// # Guarantees
//
// These hold for a cluster. The redis and etcd packages list what breaks them there.
//
//   - While [Grant.Valid] is true, the service has granted no conflicting lock, unless an operator
//     forced a release. This holds for any network delay, if the client's clock counts at least
//     nine tenths of what the service's does.
//   - Each holder gets a higher token than every earlier holder. Waiters are served in FIFO order.
//   - A lost grant becomes valid again only if the service has kept it throughout: see [Grant].
//   - A failed or canceled acquire leaves neither a hold nor a position in the queue. If the
//     service is unreachable, the client withdraws it in the background.
//   - The client retries every command, and each takes effect at most once.
//
// Not every backend offers everything: state what you rely on in [Options.Require].
//
// # Losing a lock
//
// A client that cannot reach the service for most of its TTL loses its grants, and nothing can
// stop a process that has lost a lock. Work under [Grant.Context], and check [Grant.Valid] before
// an irreversible step. If two writers would do harm, send the token with every write and have the
// resource reject lower tokens (see package fence). Only fencing protects against a process or a
// virtual machine that is paused between the check and the write. Release a lost grant too: see
// [Grant].
//
// # Errors
//
// Test errors with [errors.Is]. [ErrNotAcquired] means that another owner holds the lock, or is
// ahead in the queue. [ErrUnavailable] means that the command had no effect, [ErrUnknown] that it
// might have had one. [ErrLost] means that a grant has ended or was interrupted. If a call's
// context has ended, its error also matches the context's error, unless an acquire has failed
// because an enclosing lock was lost.
package lockapi
