package cli

import (
	"context"
	"encoding/json"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/usertext"
)

// Printable replaces control characters in untrusted strings (names, labels, owners, node
// responses), which could otherwise control the terminal.
func Printable(s string) string { return usertext.Line(s) }

// PrintableLines is like Printable but keeps newlines and tabs.
func PrintableLines(s string) string { return usertext.Lines(s) }

// PrintJSON prints an indented JSON document.
func PrintJSON(w io.Writer, document any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(document)
}

// IsTerminal reports whether w writes to a terminal.
func IsTerminal(w io.Writer) bool {
	file, ok := Direct(w).(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// ShowProgress runs f in a goroutine if w is a terminal. stop cancels f's context and waits for it
// to return.
func ShowProgress(ctx context.Context, w io.Writer, f func(context.Context)) (stop func()) {
	if !IsTerminal(w) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	return func() { cancel(); <-done }
}

// Direct returns the writer underneath w's queue, for callers such as loggers that have their own.
// A command's standard error is queued so that a slow reader cannot block it.
func Direct(w io.Writer) io.Writer {
	if queued, ok := w.(*logqueue.Writer); ok {
		return queued.To
	}
	return w
}
