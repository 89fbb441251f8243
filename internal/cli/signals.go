package cli

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// SignalError returns an error that ends the program by a signal, so that its parent sees the same as if it had started the
// command without lockd run. fromTerminal means that the rest of the process group has not got the signal. The exit code is that
// which shells give for the signal, for systems where a program cannot end itself by it.
func SignalError(by os.Signal, fromTerminal bool) error {
	number := by.(syscall.Signal)
	return &exitError{code: exitSignal + int(number), signal: number, fromTerminal: fromTerminal}
}

// TerminationSignals returns the signals that end this program, without those that were
// ignored when it started, as under nohup: signal.Notify would undo that.
func TerminationSignals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP}, signal.Ignored)
}

// Interruptible returns a context that ends when a signal comes; a second signal ends the
// process. came returns the signal that came, if any.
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

// interrupted is the cause of a context that a signal has ended.
type interrupted struct{ os.Signal }

func (i interrupted) Error() string { return "interrupted: " + i.String() }
