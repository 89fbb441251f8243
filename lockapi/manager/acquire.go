package manager

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// Acquire waits until the lock is granted or ctx is done. On success the lock is held; on error it
// is not. The error is a *NamesError if the name is not registered, or an *AcquireError that wraps
// an error of lockapi.Mutex.Acquire.
func (m *Manager) Acquire(ctx context.Context, name string) (*Hold, error) {
	return m.acquire(ctx, []string{name}, true)
}

// TryAcquire is like Acquire but does not wait. If the lock has another holder or a waiter, the
// error is lockapi.ErrNotAcquired.
func (m *Manager) TryAcquire(ctx context.Context, name string) (*Hold, error) {
	return m.acquire(ctx, []string{name}, false)
}

// AcquireAll acquires all the locks or none: see the package comment.
//
// On error none is held. If ctx is done, AcquireAll returns within a few hundred milliseconds; if a
// service has not confirmed the rollback by then, the error also matches lockapi.ErrUnknown. The
// error is a *NamesError if names are unknown, duplicated or refer to the same lock, and
// lockapi.ErrInvalid if there are no names or more than 64 locks for one service. Otherwise it is
// an *AcquireError that wraps an error of lockapi.Mutex.Acquire, or:
//
//   - lockapi.ErrLost: one lock was lost while others were being acquired.
//   - ErrSameService: two registered services are the same service.
func (m *Manager) AcquireAll(ctx context.Context, names ...string) (*Hold, error) {
	return m.acquire(ctx, names, true)
}

// TryAcquireAll is like AcquireAll but does not wait. If any lock has another holder or a waiter,
// the error is lockapi.ErrNotAcquired and none is held.
func (m *Manager) TryAcquireAll(ctx context.Context, names ...string) (*Hold, error) {
	return m.acquire(ctx, names, false)
}

// A step is the part of an acquire that goes to one service.
type step struct {
	service *service
	locks   []*lock
	wants   []lockapi.LockSpec
}

func namesOf(locks []*lock) []string {
	names := make([]string, len(locks))
	for i, l := range locks {
		names[i] = l.name
	}
	return names
}

func (m *Manager) acquire(ctx context.Context, names []string, wait bool) (*Hold, error) {
	steps, err := m.plan(names)
	if err != nil {
		return nil, fmt.Errorf("manager: acquire: %w", err)
	}
	h := &Hold{}
	if len(steps) > 1 {
		h.owner = "manager-" + rand.Text()
	}
	within, giveUp := context.WithCancel(ctx)
	defer giveUp()
	for _, s := range steps {
		err := m.take(within, h, s, wait)
		if lost := h.lost(); lost != nil {
			cause := context.Cause(lost.held)
			if errors.Is(err, lockapi.ErrUnknown) { // the locks of this step may still be granted
				cause = errors.Join(cause, lockapi.ErrUnknown)
			}
			return nil, h.rollBack(ctx, namesOf(lost.locks), cause)
		}
		if err != nil {
			return nil, h.rollBack(ctx, namesOf(s.locks), err)
		}
		// If this grant is lost, stop waiting for the next service.
		defer context.AfterFunc(h.grants[len(h.grants)-1].held, giveUp)()
	}
	return h, nil
}

// plan validates the names and returns one step per service, in the order that all managers use.
func (m *Manager) plan(names []string) ([]*step, error) {
	if len(names) == 0 {
		return nil, fmt.Errorf("%w: no names", lockapi.ErrInvalid)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	wrong := new(NamesError)
	seen := make(map[string]bool, len(names))
	var steps []*step
	for _, name := range names {
		l := m.locks[name]
		switch {
		case seen[name]:
			wrong.Repeated = addOnce(wrong.Repeated, name)
			continue
		case l == nil:
			wrong.Unknown = append(wrong.Unknown, name)
		default:
			steps = addLock(steps, l, wrong)
		}
		seen[name] = true
	}
	if !wrong.empty() {
		return nil, wrong
	}
	for _, s := range steps {
		if len(s.wants) > api.SpecsMax {
			return nil, fmt.Errorf("%w: %d locks of one service (%s)", lockapi.ErrInvalid, len(s.wants), api.LimitSpecs)
		}
	}
	slices.SortFunc(steps, func(a, b *step) int { return strings.Compare(a.service.Name, b.service.Name) })
	return steps, nil
}

// addLock adds a lock to its service's step, and records in wrong whether the step already contains
// it under another name.
func addLock(steps []*step, l *lock, wrong *NamesError) []*step {
	i := slices.IndexFunc(steps, func(s *step) bool { return s.service == l.service })
	if i < 0 {
		i = len(steps)
		steps = append(steps, &step{service: l.service})
	}
	s := steps[i]
	for _, other := range s.locks {
		if slices.ContainsFunc(other.wants, func(w lockapi.LockSpec) bool { return wanted(l.wants, w.Name) }) {
			wrong.Same = addOnce(addOnce(wrong.Same, other.name), l.name)
		}
	}
	s.locks = append(s.locks, l)
	s.wants = append(s.wants, l.wants...)
	return steps
}

func wanted(wants []lockapi.LockSpec, name string) bool {
	return slices.ContainsFunc(wants, func(w lockapi.LockSpec) bool { return w.Name == name })
}

func addOnce(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// take acquires the locks of one service and adds their grant to h.
func (m *Manager) take(ctx context.Context, h *Hold, s *step, wait bool) error {
	record := func(ctx context.Context, r lockapi.Report) {
		m.count(s.locks, func(c *LockStats) { c.record(r, ctx.Err()) })
	}
	m.count(s.locks, func(c *LockStats) { c.Waiting++ })
	if err := m.checkOthers(ctx, h, s.service); err != nil {
		record(ctx, lockapi.Report{Outcome: lockapi.OutcomeFailed, Err: err})
		return err
	}
	all := s.service.Client.All(s.wants...).WithReentrantOwner(h.owner).WithReport(record)
	acquire := all.TryAcquire
	if wait {
		acquire = all.Acquire
	}
	granted, err := acquire(ctx)
	if err == nil {
		h.grants = append(h.grants, m.watch(granted, s.locks))
	}
	return err
}

// checkOthers inspects, on the next service, the locks that h holds on other services. If it shows
// a hold by h's owner, the services are the same, and h could deadlock. A pair is checked until it
// is proven distinct. The proof requires that the hold's own service still shows it afterwards;
// otherwise it may have been lost without its client knowing yet.
func (m *Manager) checkOthers(ctx context.Context, h *Hold, next *service) error {
	for _, g := range h.grants {
		held := g.locks[0]
		m.mu.Lock()
		known := next.others[held.service]
		m.mu.Unlock()
		if known {
			continue
		}
		same, complete, err := next.shows(ctx, held.wants[0].Name, h.owner)
		if err != nil {
			return err
		}
		if same {
			return fmt.Errorf("%w: %q and %q", ErrSameService, held.service.Name, next.Name)
		}
		if !complete { // the hold might be among those that are not listed
			continue
		}
		if different, _, _ := held.service.shows(ctx, held.wants[0].Name, h.owner); different {
			m.mu.Lock()
			next.others[held.service], held.service.others[next] = true, true
			m.mu.Unlock()
		}
	}
	return nil
}

// shows reports whether the service lists an owner as a lock's holder, and whether it lists all.
func (s *service) shows(ctx context.Context, name, owner string) (listed, complete bool, err error) {
	view, err := s.Client.Inspect(ctx, name)
	if err != nil {
		return false, false, err
	}
	listed = slices.ContainsFunc(view.Holders, func(h lockapi.Holder) bool { return h.Owner == owner })
	return listed, len(view.Holders) == view.HolderCount, nil
}
