package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A Hold is the set of locks from one acquire. It is safe for concurrent use.
type Hold struct {
	grants []*grant // one per service, in acquisition order
	owner  string   // set if there are several services

	watched sync.Once // initializes done
	done    <-chan struct{}
}

// Atomic reports whether all locks belong to one service, so that they are acquired, lost and
// released together. Otherwise a subset can be lost.
func (h *Hold) Atomic() bool { return len(h.grants) == 1 }

// Grant returns the grant for the lock with this registered name, or nil if h does not include it.
// Its Name and Token, and the token that its Do passes, are that lock's: see Token. But all locks
// of one service are one grant, so they are checked, extended and released together.
func (h *Hold) Grant(name string) *lockapi.Grant {
	g, l := h.find(name)
	if g == nil {
		return nil
	}
	own := *g.Grant
	own.Name = l.wants[0].Name
	//fault:manager-passes-first-token skip
	own.Token = g.TokenOf(own.Name)
	return &own
}

// Token returns the fencing token of the lock with this registered name, or 0 (never a valid token)
// if h does not include it. If the name stands for several locks, Token returns the first one's
// token; use Grant(name).TokenOf for the rest.
func (h *Hold) Token(name string) lockapi.Token {
	g, l := h.find(name)
	if g == nil {
		return 0
	}
	return g.TokenOf(l.wants[0].Name)
}

func (h *Hold) find(name string) (*grant, *lock) {
	for _, g := range h.grants {
		for _, l := range g.locks {
			if l.name == name {
				return g, l
			}
		}
	}
	return nil, nil
}

// Valid checks the clock and reports whether all locks are certainly still held. It can be true
// again after an outage: see lockapi.Grant.
func (h *Hold) Valid() bool {
	return !slices.ContainsFunc(h.grants, func(g *grant) bool { return !g.Valid() })
}

// lost returns the first grant that has ever been invalid, or nil.
func (h *Hold) lost() *grant {
	for _, g := range h.grants {
		if g.held.Err() != nil {
			return g
		}
	}
	return nil
}

// Context returns a context that derives from parent, and is also canceled when any of the locks is
// lost or released. Call cancel when the work is done: see lockapi.Grant.Context.
func (h *Hold) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancel = h.grants[0].Context(parent)
	for _, g := range h.grants[1:] {
		ctx, _ = g.Context(ctx) // it ends with the first
	}
	return ctx, cancel
}

// Done returns a channel that is closed when any of the locks is lost or released.
func (h *Hold) Done() <-chan struct{} {
	h.watched.Do(func() {
		for _, g := range h.grants {
			g.Done() // so that Err keeps the cause
		}
		ctx, _ := h.Context(context.Background()) // it ends with the hold
		h.done = ctx.Done()
	})
	return h.done
}

// Err checks the clock, and returns nil if all locks are certainly still held. Otherwise it returns
// lockapi.Grant.Err for one that is not.
func (h *Hold) Err() error {
	for _, g := range h.grants {
		if err := g.Err(); err != nil {
			return err
		}
	}
	return nil
}

// Release releases h's locks. None is valid afterwards, regardless of the result. It joins the
// errors from lockapi.Grant.Release: lockapi.ErrLost if the service had ended a grant, and
// lockapi.ErrUnknown if it did not confirm a release in time. Further calls have the same result.
func (h *Hold) Release(ctx context.Context) error {
	return errors.Join(releaseEach(ctx, h.grants)...)
}

// rollBack releases what h holds and returns the acquire's error. It ignores locks lost before the
// release, because no work was done under them.
func (h *Hold) rollBack(ctx context.Context, failed []string, why error) error {
	e := &AcquireError{Names: failed, Err: why}
	for i, err := range releaseEach(ctx, h.grants) {
		if errors.Is(err, lockapi.ErrUnknown) {
			e.Unconfirmed = append(e.Unconfirmed, namesOf(h.grants[i].locks)...)
		}
	}
	return e
}

// A grant is a lockapi.Grant that the manager tracks until it ends.
type grant struct {
	*lockapi.Grant
	manager *Manager
	locks   []*lock
	since   time.Time
	held    context.Context // ends once the grant is not valid
	counted bool            // its end is in the statistics; guarded by manager.mu
	unwatch func() bool     // stops waiting for the end
}

// watch records when the grant ends, even if it is never released or checked. It needs no
// goroutine. The first loss counts as the end, even if the grant becomes valid again.
func (m *Manager) watch(of *lockapi.Grant, locks []*lock) *grant {
	g := &grant{Grant: of, manager: m, locks: locks, since: time.Now()}
	g.held, _ = of.Context(context.Background())
	g.unwatch = context.AfterFunc(g.held, func() { g.ended(time.Now(), context.Cause(g.held)) })
	return g
}

// ended counts the end of the grant, once: as a loss if cause is lockapi.ErrLost, and otherwise as
// a release.
func (g *grant) ended(at time.Time, cause error) {
	m := g.manager
	m.mu.Lock()
	defer m.mu.Unlock()
	if g.counted {
		return
	}
	g.counted = true
	lost := errors.Is(cause, lockapi.ErrLost)
	for _, l := range g.locks {
		l.counts.ended(at.Sub(g.since), lost)
	}
}

func (g *grant) release(ctx context.Context) error {
	began := time.Now()
	g.unwatch() // Release's error is more precise than the context's cause
	err := g.Release(ctx)
	g.ended(began, err)
	if err != nil {
		return fmt.Errorf("manager: release %s: %w", quoted(namesOf(g.locks)), err)
	}
	return nil
}

// releaseEach releases grants concurrently, since each may block until ctx is done, and returns
// their errors.
func releaseEach(ctx context.Context, grants []*grant) []error {
	errs := make([]error, len(grants))
	var all sync.WaitGroup
	for i, g := range grants {
		all.Go(func() { errs[i] = g.release(ctx) })
	}
	all.Wait()
	return errs
}
