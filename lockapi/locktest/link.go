package locktest

import (
	"context"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A link is one client's connection to the state machine. A partition holds back its traffic.
type link struct {
	machine     *mem.Backend
	service     *Service
	partitioned bool // guarded by Service.mu
}

var (
	_ backend.Backend = (*link)(nil)
	_ backend.Watcher = (*link)(nil)
)

// awaitConnection waits until the link is not partitioned, or until ctx ends.
func (l *link) awaitConnection(ctx context.Context) error {
	s := l.service
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.partitioned {
		defer context.AfterFunc(ctx, func() { s.change(func() {}) })()
	}
	for l.partitioned {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("locktest: the client is partitioned: %w: %w", backend.ErrUnavailable, err)
		}
		s.changed.Wait()
	}
	return nil
}

// change calls f with mu held, and wakes the goroutines that wait for a change.
func (s *Service) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Broadcast()
}

// Do implements backend.Backend.
func (l *link) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := l.awaitConnection(ctx); err != nil {
		return api.Result{}, err
	}
	if l.service.fleet != nil {
		return l.service.doInFleet(ctx, c)
	}
	return l.machine.Do(ctx, c)
}

// Inspect implements backend.Backend.
func (l *link) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := l.awaitConnection(ctx); err != nil {
		return backend.View{}, err
	}
	return l.machine.Inspect(ctx, q)
}

// Watch implements backend.Watcher.
func (l *link) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := l.awaitConnection(ctx); err != nil {
			yield(backend.Events{}, err)
			return
		}
		for events, err := range l.machine.Watch(ctx, q) {
			if err := l.awaitConnection(ctx); err != nil {
				yield(backend.Events{}, err)
				return
			}
			if !yield(events, err) {
				return
			}
		}
	}
}

// Capabilities implements backend.Backend.
func (l *link) Capabilities() capability.Set {
	has := l.machine.Capabilities()
	if fleet := l.service.fleet; fleet != nil {
		has.Backend = "lockd" // remote.Scheme, without linking gRPC
		return fleet.Limit(has)
	}
	return has
}

// Close implements backend.Backend. The service closes the state machine.
func (l *link) Close() error { return nil }

// A stream passes a session's events to its client.
type stream struct {
	link    *link
	session api.SessionID
	out     chan api.Outcome // unbuffered

	losses map[api.Index]int // per forced release, the losses not handled yet; guarded by Service.mu
}

// Attach implements backend.Backend.
func (l *link) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	if err := l.awaitConnection(ctx); err != nil {
		return nil, err
	}
	events, err := l.machine.Attach(ctx, a)
	if err != nil {
		return nil, err
	}
	s := l.service
	st := &stream{link: l, session: a.Session, out: make(chan api.Outcome), losses: make(map[api.Index]int)}
	s.change(func() { s.streams[st] = struct{}{} })
	go func() {
		defer close(st.out)
		defer s.change(func() { delete(s.streams, st) })
		st.forward(ctx, events)
	}()
	return st.out, nil
}

// forward passes events on until they end, or ctx does.
func (st *stream) forward(ctx context.Context, events <-chan api.Outcome) {
	var last api.EventID // a renewal can redeliver earlier events
	for o := range events {
		// The client handles one event at a time, and ignores other sessions' events. So once it
		// has accepted the empty one, it has handled o.
		if st.link.awaitConnection(ctx) != nil || !st.send(ctx, o) || !st.send(ctx, api.Outcome{}) {
			return
		}
		if o.Kind == api.OutcomeLoss && o.Event > last {
			last = o.Event
			st.link.service.change(func() { st.handled(o.Result.Index) })
		}
	}
}

func (st *stream) send(ctx context.Context, o api.Outcome) bool {
	select {
	case st.out <- o:
		return true
	case <-ctx.Done():
		return false
	}
}

// handled counts a loss that the entry with this index caused. Service.mu must be held.
func (st *stream) handled(index api.Index) {
	st.losses[index]--
	if st.losses[index] <= 0 {
		delete(st.losses, index)
	}
}
