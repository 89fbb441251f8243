package logqueue

import (
	"context"
	"log/slog"
)

// A handler passes records to a queue.
type handler struct {
	to    slog.Handler
	queue *queue
}

var _ slog.Handler = (*handler)(nil)

// New returns a non-blocking logger that writes to l. If l is nil, it logs nothing; if l came from
// New, New returns l.
//
// A record's values must not change after the call; a slog.LogValuer is resolved during the call.
// l's handler must not block in Enabled, WithAttrs or WithGroup, which are not queued.
func New(l *slog.Logger) *slog.Logger {
	if l == nil || l.Handler() == slog.DiscardHandler {
		return slog.New(slog.DiscardHandler)
	}
	if queueOf(l) != nil {
		return l
	}
	return slog.New(&handler{l.Handler(), new(queue)})
}

// queueOf returns the queue of a logger that came from New or derives from one, or nil.
func queueOf(l *slog.Logger) *queue {
	if h, ok := l.Handler().(*handler); ok {
		return h.queue
	}
	return nil
}

// Flush waits, for at most a second, until l's queue is empty. Call it before the process exits,
// and wherever the underlying log must no longer be used.
func Flush(l *slog.Logger) {
	if q := queueOf(l); q != nil {
		q.flush()
	}
}

// Dropped returns how many records l's queue has dropped because the log stalled or failed.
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

// Handle implements slog.Handler. It never blocks.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	now := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		now.AddAttrs(resolved(a))
		return true
	})
	h.queue.add(line{to: h.to, ctx: context.WithoutCancel(ctx), record: now})
	return nil
}

// resolved returns a with its current values.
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
