package cli

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// SignalError returns an error that terminates the program with a signal, so that its parent sees
// the same status as without lockd run. fromTerminal means that the rest of the process group has
// not received the signal. Where a program cannot signal itself, it exits with the shell's code for
// that signal.
func SignalError(by os.Signal, fromTerminal bool) error {
	number := by.(syscall.Signal)
	return &exitError{code: exitSignal + int(number), signal: number, fromTerminal: fromTerminal}
}

// TerminationSignals returns the signals that terminate this program. It omits those that were
// ignored at startup, as under nohup, because signal.Notify would reenable them.
func TerminationSignals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP}, signal.Ignored)
}

// Interruptible returns a context that is canceled by a signal; a second signal terminates the
// process. came returns the signal received, if any.
func Interruptible(ctx context.Context) (_ context.Context, came func() os.Signal) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, TerminationSignals()...)
	go func() {
		sig := <-signals
		signal.Stop(signals)
		cancel(interrupted{sig})
	}()
	return ctx, func() os.Signal {
		by, _ := context.Cause(ctx).(interrupted)
		return by.Signal
	}
}

// interrupted is the cause of a context that a signal canceled.
type interrupted struct{ os.Signal }

func (i interrupted) Error() string { return "interrupted: " + i.String() }
