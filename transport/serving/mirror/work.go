package mirror

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// follow marks the names that change, on every node.
func (m *Mirror) follow(ctx context.Context) {
	buffer := make([]api.Change, 0, batchMax)
	for {
		changes, err := m.options.Follow()
		if err != nil {
			return // the node is stopping
		}
		for err == nil {
			var all []api.Change
			all, err = changes.Next(ctx, buffer)
			for i := range all {
				m.note(&all[i])
			}
		}
		changes.Close()
		if ctx.Err() != nil {
			return
		}
	}
}

func (m *Mirror) note(c *api.Change) {
	if m.guarded.covers(c.Name) {
		m.guarded.add(c.Name, mark{turn: c.Turn})
	}
	if (c.Kind == api.ChangeGranted || c.Kind == api.ChangeEnded) && m.published.covers(c.Name) {
		m.published.add(c.Name, mark{})
	}
}

// work reconciles marked names, and all names in use once per period, until ctx is done.
func (m *Mirror) work(
	ctx context.Context, w *worklist, period time.Duration, look func(context.Context, map[string]mark) error,
) {
	if len(w.prefixes) == 0 {
		return
	}
	all := time.NewTicker(period)
	defer all.Stop()
	m.markAll(ctx, w)
	for ctx.Err() == nil {
		select {
		case <-all.C:
			m.markAll(ctx, w)
		case <-w.wake:
		case <-ctx.Done():
		}
		names := w.take(batchMax)
		if len(names) == 0 || look(ctx, names) == nil {
			continue
		}
		for name, mark := range names {
			w.add(name, mark)
		}
		wait.For(ctx, nil, between(retryMin, retryMax))
	}
}

// markAll marks the names that are in use.
func (m *Mirror) markAll(ctx context.Context, w *worklist) {
	for _, prefix := range w.prefixes {
		q := backend.Query{Prefix: prefix, Stale: true}
		for more := true; more; {
			page, err := m.node.Inspect(ctx, q)
			if err != nil {
				return // the node is stopping
			}
			for i := range page.Locks {
				q.After = page.Locks[i].Name
				w.add(q.After, mark{check: true})
			}
			more = page.More
		}
	}
}

func between(least, most time.Duration) time.Duration { return least + rand.N(most-least) }
