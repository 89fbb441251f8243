package mirror

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The mirror works in two steps. A change of a lock only marks its name in a worklist. A loop then
// takes the marked names in batches and reconciles them with Redis, from the current state. So a
// name that changes many times is reconciled once, and a batch that fails is simply marked again.

// follow marks the names that change, on every node.
func (m *Mirror) follow(ctx context.Context) {
	buffer := make([]api.Change, 0, batchMax)
	for failures := 0; ; failures++ {
		changes, err := m.options.Follow()
		if err != nil {
			return // the node is stopping
		}
		m.published.missed.Store(true) // the subscription lacks what came before it
		for err == nil {
			var all []api.Change
			all, err = changes.Next(ctx, buffer)
			for i := range all {
				m.markChanged(&all[i])
				failures = 0
			}
		}
		changes.Close()
		if !wait.For(ctx, nil, wait.Backoff(failures, retryMin, retryMax)) {
			return
		}
	}
}

// markChanged marks a change's name in each worklist that the change concerns.
func (m *Mirror) markChanged(c *api.Change) {
	if m.guarded.covers(c.Name) {
		m.guarded.add(c.Name, mark{turn: c.Turn})
	}
	if (c.Kind == api.ChangeGranted || c.Kind == api.ChangeEnded) && m.published.covers(c.Name) {
		m.published.add(c.Name, mark{})
	}
}

// run reconciles marked names until ctx is done. It calls check first, and then every checkPeriod.
func (w *worklist) run(ctx context.Context, check func(), reconcile func(context.Context, map[string]mark) error) {
	if len(w.prefixes) == 0 {
		return
	}
	checks := time.NewTicker(checkPeriod)
	defer checks.Stop()
	defer w.troubles.clear()
	check()
	for failures := 0; ; {
		names := w.take(batchMax)
		if reconcile(ctx, names) == nil {
			failures = 0
		} else {
			w.addAll(names)
			wait.For(ctx, nil, wait.Backoff(failures, retryMin, retryMax))
			failures++
		}
		select {
		case <-checks.C:
			w.addAll(w.troubles.due())
			check()
		case <-w.wake:
		case <-ctx.Done():
			return
		}
	}
}

func (w *worklist) addAll(names map[string]mark) {
	for name, mark := range names {
		w.add(name, mark)
	}
}

// markGuarded marks the guarded names that are in use.
func (m *Mirror) markGuarded(ctx context.Context) {
	for s := (sweep{prefixes: m.guarded.prefixes}); !s.done(); {
		page, err := s.next(ctx, m.node)
		if err != nil {
			return // the node is stopping
		}
		for i := range page.Locks {
			m.guarded.add(page.Locks[i].Name, mark{check: true})
		}
	}
}

// A sweep is a position in the list of the names in use under some prefixes.
type sweep struct {
	prefixes []string // those that remain
	after    string   // within the first
}

func (s *sweep) done() bool { return len(s.prefixes) == 0 }

// next returns at most batchMax locks, and advances past them.
func (s *sweep) next(ctx context.Context, node Node) (backend.View, error) {
	page, err := node.Inspect(ctx, backend.Query{Prefix: s.prefixes[0], After: s.after, Limit: batchMax, Stale: true})
	switch {
	case err != nil:
	case page.More:
		s.after = page.Locks[len(page.Locks)-1].Name
	default:
		*s = sweep{prefixes: s.prefixes[1:]}
	}
	return page, err
}

// pollPause returns a random time from pollMin to pollMax.
func pollPause() time.Duration { return pollMin + rand.N(pollMax-pollMin) }
