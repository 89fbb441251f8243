package manager

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A Hold is what one acquire holds. Any number of goroutines may use it.
type Hold struct {
	grants []*grant // one for each service, in the order in which they were acquired
	owner  string   // if there are several services

	mu  sync.Mutex      // guards ctx
	ctx context.Context // nil until Context is called
}

// Atomic tells whether all locks were acquired, and will be lost or released, together: they
// belong to one service. Otherwise a part of them can be lost.
func (h *Hold) Atomic() bool { return len(h.grants) == 1 }

// Grant returns the grant that has the lock with this registered name; nil if h does not have
// it. All locks of one service share a grant.
func (h *Hold) Grant(name string) *lockapi.Grant {
	if g, _ := h.find(name); g != nil {
		return g.Grant
	}
	return nil
}

// Token is the fencing token of the lock with this registered name; 0, which is no token, if h
// does not have it. If the name stands for several locks, it is that of the first, and
// Grant(name).TokenOf has the others.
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

// Valid checks the clock and tells whether all locks are certainly still held. Once it is
// false, it stays false.
func (h *Hold) Valid() bool { return h.lost() == nil }

// lost returns a grant that has ended, if there is one.
func (h *Hold) lost() *grant {
	for _, g := range h.grants {
		if !g.Valid() {
			return g
		}
	}
	return nil
}

// Context ends when one of the locks is lost or released: see lockapi.Grant.Context.
func (h *Hold) Context() context.Context {
	if h.Atomic() {
		return h.grants[0].Context()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ctx == nil {
		ctx, cancel := context.WithCancelCause(context.Background())
		endWith := func(of context.Context) {
			context.AfterFunc(of, func() { cancel(context.Cause(of)) })
		}
		for _, g := range h.grants {
			endWith(g.Context())
		}
		h.ctx = ctx
	}
	return h.ctx
}

// Release releases all locks. Whatever it returns, none is valid afterwards. The errors are
// those of lockapi.Grant.Release, joined if there are several services: lockapi.ErrLost if a
// lock was lost before, lockapi.ErrUnknown if ctx ended before the service has confirmed the
// release. It may be called again, and then returns the same.
func (h *Hold) Release(ctx context.Context) error {
	return errors.Join(releaseEach(ctx, h.grants)...)
}

// rollBack releases what h holds, and returns the error of the acquire. That a lock was lost
// before its release is no error here: nobody has worked under it.
func (h *Hold) rollBack(ctx context.Context, failed []string, why error) error {
	e := &AcquireError{Names: failed, Err: why}
	for i, err := range releaseEach(ctx, h.grants) {
		if errors.Is(err, lockapi.ErrUnknown) {
			e.Unconfirmed = append(e.Unconfirmed, namesOf(h.grants[i].locks)...)
		}
	}
	return e
}

// A grant is a lockapi.Grant that the manager counts until it ends.
type grant struct {
	*lockapi.Grant
	manager *Manager
	locks   []*lock
	since   time.Time
	unwatch func() bool // stops waiting for the end
}

// watch counts the locks as acquired, and notes when the grant ends, even if nobody releases it
// or looks at it. No goroutine waits for that.
func (m *Manager) watch(of *lockapi.Grant, locks []*lock, began time.Time) *grant {
	g := &grant{Grant: of, manager: m, locks: locks, since: time.Now()}
	ctx := of.Context()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.grants[g] = struct{}{}
	for _, l := range locks {
		l.counts.acquired(g.since.Sub(began))
	}
	g.unwatch = context.AfterFunc(ctx, func() { g.ended(time.Now(), context.Cause(ctx)) })
	return g
}

// ended counts the end of the grant, once. The cause is nil or an error that is not
// lockapi.ErrLost if it was released.
func (g *grant) ended(at time.Time, cause error) {
	m := g.manager
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, held := m.grants[g]; !held {
		return
	}
	delete(m.grants, g)
	for _, l := range g.locks {
		l.counts.ended(at.Sub(g.since), errors.Is(cause, lockapi.ErrLost))
	}
}

func (g *grant) release(ctx context.Context) error {
	began := time.Now()
	g.unwatch() // Release says more than the end of the context
	err := g.Release(ctx)
	g.ended(began, err)
	if err != nil {
		return fmt.Errorf("manager: release %s: %w", quoted(namesOf(g.locks)), err)
	}
	return nil
}

// releaseEach releases grants at the same time, since each may wait until ctx ends, and returns
// the error of each.
func releaseEach(ctx context.Context, grants []*grant) []error {
	errs := make([]error, len(grants))
	var all sync.WaitGroup
	for i, g := range grants {
		all.Go(func() { errs[i] = g.release(ctx) })
	}
	all.Wait()
	return errs
}
