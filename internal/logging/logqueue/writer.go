package logqueue

import (
	"context"
	"io"
	"log/slog"
)

// A Writer writes lines to another writer without blocking. Each Write is one line, which is
// dropped if the queue is full.
type Writer struct {
	To io.Writer // may block

	lines handler
}

var _ io.Writer = (*Writer)(nil)

// NewWriter returns a Writer to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w, handler{plain{w}, new(queue)}} }

// Write implements io.Writer. It never fails.
func (w *Writer) Write(text []byte) (int, error) {
	return len(text), w.lines.Handle(context.Background(), slog.Record{Message: string(text)})
}

// Flush waits, for at most a second, until everything is written.
func (w *Writer) Flush() { w.lines.queue.flush() }

// plain writes each record's message verbatim.
type plain struct{ io.Writer }

func (p plain) Enabled(context.Context, slog.Level) bool { return true }

// Handle writes the text of a Write, or line.report, which has an attribute and no newline.
func (p plain) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += ": " + a.String() + "\n"
		return true
	})
	_, err := io.WriteString(p.Writer, text)
	return err
}

func (p plain) WithAttrs([]slog.Attr) slog.Handler { return p }
func (p plain) WithGroup(string) slog.Handler      { return p }
