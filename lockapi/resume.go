package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/session"
)

// Resumed lists what a resumed session holds and waits for.
type Resumed struct {
	// Grants are the session's grants, oldest first, including those whose responses never reached
	// the earlier process. All are valid when Resume returns. Use or release them.
	Grants []*Grant
	// Waits are the session's queued acquires, in the order in which they were sent.
	Waits []*Waiting
}

// Resume takes over the session that an earlier process saved in Options.SessionFile. A process
// that restarts within the TTL thus keeps its locks, their owners, and its queue positions. Call
// Resume before the first acquire.
//
// What the earlier process acquired through a Locker, package election or package manager needs no
// handling: repeat the call, and it returns the resumed grant or continues the resumed wait. Do not
// also use those grants directly; release those that the program will not ask for again.
//
// The earlier process must be dead. Otherwise, or if two processes resume the same file, the last
// one gets the session and the others are fenced: their grants are lost with ErrFenced, and they
// cannot acquire. They find out from their next response (after about TTL/3 if they are idle), or
// when their lease expires. Until then, both processes consider the same grants and tokens valid.
//
// The errors are:
//
//   - fs.ErrNotExist if there is no file, or ErrSessionGone if its session has ended. Acquire as
//     usual, which saves a new session.
//   - ErrDenied if the file belongs to another cluster, or ErrSessionFile if it is unusable.
//   - ErrInvalid without Options.SessionFile, or after an acquire.
//   - ErrForbidden, or ErrUnknown with ctx's error. Nothing is lost: call Resume again.
func (c *Client) Resume(ctx context.Context) (*Resumed, error) {
	found, err := c.engine.Resume(ctx)
	if err != nil {
		return nil, c.wrapError("resume", "", err)
	}
	for _, g := range found.Grants {
		g.ReportLoss(ctx)
	}
	resumed := &Resumed{Grants: publicGrants(found.Grants)}
	for _, w := range found.Waits {
		resumed.Waits = append(resumed.Waits, &Waiting{request{c.engine, w.Request()}, w})
	}
	return resumed, nil
}

// A Waiting is a queued acquire that Resume has taken over. Call either Acquire or Abandon, once.
// If the lock is granted in the meantime, it stays held until then or until the client is closed.
type Waiting struct {
	q      request
	queued *session.Waiting
}

// Specs returns the requested locks, in the order of the original acquire.
func (w *Waiting) Specs() []LockSpec { return convertAll(w.q.Specs, publicSpec) }

// Owner returns the explicit owner of the acquire, if any.
func (w *Waiting) Owner() string { return w.q.Owner }

// MaxHold returns the max hold of the acquire, or 0.
func (w *Waiting) MaxHold() time.Duration { return w.q.MaxHold }

// MinHold returns the min hold of the acquire, or 0.
func (w *Waiting) MinHold() time.Duration { return w.q.MinHold }

// Acquire keeps waiting at the same position: see Mutex.Acquire. The deadline of the original
// acquire still applies; when it passes, the error is ErrNotAcquired. So do its options. If the
// session ends, they end with it, and the error is ErrSessionGone: acquire as usual.
func (w *Waiting) Acquire(ctx context.Context) (*Grant, error) {
	g, err := w.queued.Acquire(ctx)
	g.ReportLoss(ctx)
	return publicGrant(g), w.q.wrapError(err)
}

// Abandon leaves the queue. On success neither a hold nor a queue position remains. If ctx ends
// first, the error matches ErrUnknown and ctx's error, and the client continues in the background.
func (w *Waiting) Abandon(ctx context.Context) error {
	return wrapError("abandon "+session.QuoteNames(w.q.Specs), "", w.queued.Abandon(ctx))
}
