package cli

import (
	"context"
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/term"

	"github.com/lockd-io/lockd/internal/logqueue"
)

// Printable replaces control characters in texts of other users (names, labels, owners), or of a node,
// which could control the terminal.
func Printable(s string) string { return printable(s, "") }

// PrintableLines is Printable for a text that may have several lines, with tabs.
func PrintableLines(s string) string { return printable(s, "\n\t") }

func printable(s, also string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(also, r) {
			return r
		}
		return unicode.ReplacementChar
	}, s)
}

// IsTerminal tells whether what is written to w appears on a terminal.
func IsTerminal(w io.Writer) bool {
	file, ok := Direct(w).(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// Tell has f tell a person what goes on, in a goroutine, if w is a terminal. stop ends its context, and returns when f has.
func Tell(ctx context.Context, w io.Writer, f func(context.Context)) (stop func()) {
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

// Direct returns where lines for w go: a command's standard error has a queue, so that nobody waits for who reads it. It is for those who have
// a queue of their own, as loggers do.
func Direct(w io.Writer) io.Writer {
	if queued, ok := w.(*logqueue.Writer); ok {
		return queued.To
	}
	return w
}
