package session

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Inspect runs a query, retrying until there is a response or ctx ends. It needs no session.
func Inspect(ctx context.Context, b backend.Backend, q backend.Query) (backend.View, error) {
	return inspect(ctx, b, q, func(error) {})
}

func inspect(ctx context.Context, b backend.Backend, q backend.Query, retrying func(error)) (backend.View, error) {
	for n := 0; ; n++ {
		view, err := b.Inspect(ctx, q)
		again := errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrUnknown)
		if err == nil || !again || errors.Is(err, backend.ErrClosed) || ctx.Err() != nil {
			return view, err
		}
		retrying(err)
		if !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return backend.View{}, unsentError(ctx, err)
		}
	}
}

type briefKey struct{}

// Briefly returns a context whose reads of one lock are brief: see backend.Query.
func Briefly(ctx context.Context) context.Context { return context.WithValue(ctx, briefKey{}, true) }

// Inspect calls the function Inspect with the client's backend, after the pending releases that
// the result could show.
func (c *Client) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := c.awaitReleases(ctx, func(w *api.LockSpec) bool { return shows(&q, w.Name) }); err != nil {
		return backend.View{}, err
	}
	if q.Name != "" && !q.Jobs && ctx.Value(briefKey{}) != nil {
		q.Brief = true
	}
	var retries retrier
	view, err := inspect(ctx, c.backend, q, func(err error) { retries.retrying(c, err) })
	if err == nil {
		retries.end(c)
	}
	return view, err
}

type storesKey struct{}

// WithStores returns a context whose watch also asks for api.ChangeStored. The watch calls
// setRunning with true before each batch, and with false when it is interrupted or ends.
func WithStores(ctx context.Context, setRunning func(bool)) context.Context {
	return context.WithValue(ctx, storesKey{}, setRunning)
}

// Watch passes batches of changes to yield, and resumes the watch when a node fails. It returns nil
// when yield returns false, and otherwise the error that ended the watch.
func (c *Client) Watch(ctx context.Context, prefix string, after api.Index, yield func(backend.Events) bool) error {
	b, ok := c.backend.(backend.Watcher)
	switch {
	case !ok || !c.capabilities.Events:
		return c.unsupported("watching")
	case !api.ValidText(prefix, api.NameSizeMax):
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitName)
	}
	cluster := ""
	var retries retrier
	setRunning, stores := ctx.Value(storesKey{}).(func(bool))
	if !stores {
		setRunning = func(bool) {}
	}
	defer setRunning(false)
	q := backend.WatchQuery{Prefix: prefix, After: after, Stores: stores}
	for n := 0; ; n++ {
		var failed error
		for events, err := range b.Watch(ctx, q) {
			failed = err
			if err != nil {
				break
			}
			if cluster != "" && events.Cluster != cluster { // after is an index of the lost cluster's log
				return backend.ErrCompacted
			}
			n = 0
			retries.end(c)
			setRunning(true)
			q.After = events.Index
			cluster = events.Cluster
			if !yield(events) {
				return nil
			}
		}
		if !errors.Is(failed, backend.ErrUnavailable) || errors.Is(failed, backend.ErrClosed) || ctx.Err() != nil {
			return failed
		}
		setRunning(false)
		retries.retrying(c, failed)
		if !wait.For(ctx, nil, backend.PauseAfter(failed, n)) {
			return context.Cause(ctx)
		}
	}
}

// Holds reports whether, as far as the client knows, an owner holds a name in the wanted mode.
func (c *Client) Holds(owner string, want api.LockSpec) bool {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	if s == nil {
		return false
	}
	isWanted := func(h api.HeldView) bool { return h.Name == want.Name && h.Mode == want.Mode }
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.grants {
		if g.owner == owner && (isWanted(api.HeldView{LockSpec: g.spec}) || slices.ContainsFunc(g.rest, isWanted)) {
			return true
		}
	}
	return false
}
