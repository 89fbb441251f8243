package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/token"
)

// A Token is a fencing token: a number that increases with every new hold of any lock. It fits in
// a signed 64-bit integer. It can exceed 2^53, so pass it to JavaScript as a string.
//
// Its underlying type is uint64, and its String method returns it in decimal.
type Token = token.Token

// A Grant is the result of one successful acquire. It is safe for concurrent use.
//
// A grant ends with Release, or when the service ends it: its max hold expires, its session ends,
// or an operator releases it. It is interrupted when the client has gone without a response for so
// long that the session might have expired. In both cases it is lost: its checks fail with ErrLost,
// and its contexts are canceled.
//
// If the service turns out to have kept the lock, as after an outage, an interrupted grant is valid
// again, with the same token. That excludes a job's run, a grant that has had an upgrade in doubt,
// and the grants of a client that is closing. A canceled context stays canceled.
//
// Release a lost grant too, once its work has stopped. The client keeps the lock until then, and
// logs warnings. Only for a leader does it ever resign by itself: see package election.
type Grant struct {
	// Name is the name of the lock. Of several, it is the first, or the one that a manager was
	// asked for.
	Name string
	// Token is the fencing token for Name. Send it with every write to the protected resource,
	// which must reject tokens lower than the highest that it has seen. Only an exclusive
	// lock's token can fence: the holders of a semaphore or a read lock would reject each other.
	Token Token

	state *session.Grant
}

// A HeldLock is one lock of a grant.
type HeldLock struct {
	LockSpec
	Token Token
}

// newGrant allocates a grant and the engine's state for it in one piece.
func newGrant(name string, token api.Token) *session.Grant {
	both := new(struct {
		public Grant
		engine session.Grant
	})
	both.public = Grant{name, Token(token), &both.engine}
	both.engine.Public = &both.public
	return &both.engine
}

func publicGrant(g *session.Grant) *Grant {
	if g == nil {
		return nil
	}
	return g.Public.(*Grant)
}

// successor returns the grant to which g was converted, with the token for g's Name, or nil.
func (g *Grant) successor(next *session.Grant) *Grant {
	if public := publicGrant(next); public == nil || public.Name == g.Name {
		return public
	}
	return &Grant{g.Name, Token(next.TokenOf(g.Name)), next}
}

func publicGrants(all []*session.Grant) []*Grant { return convertAll(all, publicGrant) }

// Release ends the grant. The lock is free once every grant of the hold has ended. Whatever
// Release returns, the grant is no longer valid, and the client retries in the background until the
// service responds or the session ends. It is safe to call Release late, twice, or with an ended
// context.
//
// The error is nil if this call, an earlier one or Client.Close released the grant; for a job's
// run, the last gives ErrClosed. ErrLost means that the service had ended the grant, so the next
// holder might have worked concurrently. If there is no response within 100 ms after ctx ends, the
// error matches ErrUnknown and ctx's error; another call waits for the same response. With
// Options.BackgroundRelease, the release of a valid grant does not wait for the response.
//
// If ctx or the grant's acquire is nested in a running Do, Release waits for at most half of the
// time that the enclosing grant has left, so that its function can still end in time.
//
// The release of an interrupted grant waits for at most a TTL, even if the interruption has
// canceled ctx. It returns nil if the service still had the grant. But for a job's run, and for a
// grant that was interrupted under Do, the error is always ErrLost.
func (g *Grant) Release(ctx context.Context) error {
	return g.wrapError("release", g.state.Release(ctx))
}

// Context returns a context that derives from parent, and is also canceled once the grant is not
// valid. Do the protected work under it. Its cause is then context.Canceled after Release,
// ErrClosed after Client.Close, and otherwise ErrLost. If the grant is valid again, a new context
// is live. An acquire under it is nested in the grant: see Within.
//
// Its Err and Done read the clock, so the first check after a pause reports a loss. A context that
// package context derives from it with a cancellation or a timeout learns of that within a second.
//
// Call cancel when the work is done, as for context.WithCancel. That does not release the grant.
// Release and Downgrade accept the context although they cancel it, and then wait for at most a
// TTL.
func (g *Grant) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	return g.state.Context(parent)
}

// Done returns a channel that is closed once the grant is not valid, after its contexts are
// canceled. Every call returns the same channel, which stays closed if the grant is valid again.
func (g *Grant) Done() <-chan struct{} { return g.state.Done() }

// Err checks the clock, and returns nil if the lock is certainly still held. Otherwise the error is
// ErrNotHeld after Release, ErrClosed after Client.Close, or ErrLost. Once Done has returned a
// channel and that is closed, the error never changes: ask Valid whether the grant is valid again.
//
// Under Do, Err, Valid and ValidUntil also report the loss of an enclosing lock. That does not end
// this grant, or close Done.
func (g *Grant) Err() error { return g.state.Err() }

// Valid checks the clock and reports whether the lock is certainly still held. It can be true
// again after an interruption, and then no other client has held the lock in between.
func (g *Grant) Valid() bool { return g.state.Check() == nil }

// ValidUntil returns when the grant ends without a further renewal, or when its max hold expires,
// whichever is earlier. It returns the zero time if the grant is not valid.
func (g *Grant) ValidUntil() time.Time { return g.state.ValidUntil() }

// Wanted returns a channel that is closed once another request waits for one of the grant's locks,
// or an operator asks for it ("lockd ask"). A holder can then release at a convenient point, but
// need not. A failed TryAcquire does not count. The channel is not closed when the grant ends:
// select on Done too. A semaphore asks only as many holders as its waiters need.
//
// The first call subscribes in the background, and also reports a request that is already waiting.
// Without capability.Set.Recalls, the channel is never closed.
func (g *Grant) Wanted() <-chan struct{} { return g.state.Wanted() }

// Extend moves the end of the grant's max hold to d from now, but never earlier. d has the same
// limits as for Mutex.WithMaxHold. A grant without a max hold has no end to move, because the
// client keeps renewing it: Extend succeeds while it is valid, and sets no limit. Options.TTL, the
// time for which a lock survives its client, never changes.
//
// On success the grant is valid. The error is ErrLost if the grant was lost, and ErrNotHeld if it
// was released. If ctx ends first, the error matches ErrUnknown and ctx's error: the grant might or
// might not have been extended.
func (g *Grant) Extend(ctx context.Context, d time.Duration) error {
	return g.wrapError("extend", g.state.Extend(ctx, d))
}

// Held lists the grant's locks with their tokens, in the order of the acquire. The list stays the
// same after the grant has ended.
func (g *Grant) Held() []HeldLock { return convertAll(g.state.Held(), publicHeld) }

// TokenOf returns the fencing token for one of the grant's locks, or 0 for any other name.
func (g *Grant) TokenOf(name string) Token { return Token(g.state.TokenOf(name)) }

// Owner returns the owner that was set by WithReentrantOwner, if any.
func (g *Grant) Owner() string { return g.state.Owner() }

// Count returns how many grants the owner had for Name when this one was acquired, including this
// one. It exceeds 1 only for a reentrant acquire.
func (g *Grant) Count() int { return g.state.Count() }

// Downgrade turns a write lock into a read lock, without letting another writer in between. It
// returns a new grant with the same tokens, and g ends immediately, as if released.
//
// g is released even if Downgrade fails, except with ErrInvalid (g holds permits) or ErrUnsupported
// (see capability.Set.Conversions). The other errors are those of Mutex.Acquire, ErrNotHeld if g
// has ended, and ErrConflict if the owner holds one of the locks more than once.
func (g *Grant) Downgrade(ctx context.Context) (*Grant, error) {
	next, err := g.state.Downgrade(ctx)
	next.ReportLoss(ctx)
	return g.successor(next), g.wrapError("downgrade", err)
}

// Upgrade turns a read lock into a write lock once the other readers have released. It waits at the
// head of the queue, so what was read under g is still current. It returns a new grant with a new
// token, and g ends as if released.
//
// On error g is unaffected, unless it was lost in the meantime. If another reader is already
// waiting to upgrade, the error is ErrDeadlock and the caller must release g. The other errors are
// those of Downgrade.
func (g *Grant) Upgrade(ctx context.Context) (*Grant, error) {
	next, err := g.state.Upgrade(ctx, true)
	next.ReportLoss(ctx)
	return g.successor(next), g.wrapError("upgrade", err)
}

// TryUpgrade is like Upgrade but does not wait: if there are other readers, the error is
// ErrNotAcquired.
func (g *Grant) TryUpgrade(ctx context.Context) (*Grant, error) {
	next, err := g.state.Upgrade(ctx, false)
	next.ReportLoss(ctx)
	return g.successor(next), g.wrapError("upgrade", err)
}

// Chain returns a string that identifies the grant, preceded by the grants in which it is nested,
// separated by spaces. Pass it to Within in another process. It lets that process claim to work
// under these grants and store their values (Client.StoreWithin), and nothing else.
func (g *Grant) Chain() string { return backend.FormatChain(g.state.Chain()) }

// Within returns a context for work that is nested in the grants of a chain (Grant.Chain): they are
// held until that work is done. An acquire under the context fails with ErrDeadlock if it would
// wait forever because of them. Within ignores malformed parts of the chain.
//
// Use Within for grants of another process. Grant.Context is already nested in its grant. An
// acquire under that context also fails with ErrLost while the grant is lost and not yet released,
// even after context.WithoutCancel.
//
// A context without any nesting has the chain that was in LOCKD_WITHIN when the client was created.
// So a program under `lockd run` is inside that command's locks.
//
// The chain replaces both kinds of nesting, so the empty chain removes them. A goroutine needs that
// if it takes locks, and the holder that started it does not wait for it:
//
//	go followUp(lockapi.Within(context.WithoutCancel(ctx), ""))
func Within(ctx context.Context, chain string) context.Context {
	return session.Within(ctx, backend.ParseChain(chain))
}
