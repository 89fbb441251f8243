package logqueue

import (
	"context"
	"log/slog"
)

// A handler gives records to a queue.
type handler struct {
	to    slog.Handler
	queue *queue
}

var _ slog.Handler = (*handler)(nil)

// New returns a logger that never waits, and logs to l. If l is nil, it logs nothing; if New has
// made l, it is l.
//
// The values of a record must not change after the call. A slog.LogValuer is resolved in the
// call. The handler of l must not wait in Enabled, WithAttrs and WithGroup, which are not queued.
func New(l *slog.Logger) *slog.Logger {
	if l == nil || l.Handler() == slog.DiscardHandler {
		return slog.New(slog.DiscardHandler)
	}
	if queueOf(l) != nil {
		return l
	}
	return slog.New(&handler{l.Handler(), new(queue)})
}

// queueOf is the queue of a logger that New has made, or of one derived from it; else nil.
func queueOf(l *slog.Logger) *queue {
	if h, ok := l.Handler().(*handler); ok {
		return h.queue
	}
	return nil
}

// Flush waits until everything is written that was logged by l, or by others with the same queue. It
// gives up after a second. Call it before the process ends, and where the log must not be used any more.
func Flush(l *slog.Logger) {
	if q := queueOf(l); q != nil {
		q.flush()
	}
}

// Dropped is how many lines were dropped in the queue of l, because the log could not be written.
func Dropped(l *slog.Logger) uint64 {
	q := queueOf(l)
	if q == nil {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.to.Enabled(ctx, level)
}

// Handle implements slog.Handler. It does not wait.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	now := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		now.AddAttrs(resolved(a))
		return true
	})
	h.queue.add(line{to: h.to, ctx: context.WithoutCancel(ctx), record: now})
	return nil
}

// resolved is a with the values that it has now.
func resolved(a slog.Attr) slog.Attr {
	a.Value = a.Value.Resolve()
	if a.Value.Kind() == slog.KindGroup {
		group := make([]slog.Attr, 0, len(a.Value.Group()))
		for _, inner := range a.Value.Group() {
			group = append(group, resolved(inner))
		}
		a.Value = slog.GroupValue(group...)
	}
	return a
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.to.WithAttrs(attrs), h.queue}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler { return &handler{h.to.WithGroup(name), h.queue} }
