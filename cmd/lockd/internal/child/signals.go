//go:build unix

package child

import (
	"errors"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const signalMax = 64

// suspendSignals suspend a program by default, and can be caught.
var suspendSignals = [...]syscall.Signal{unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU}

// Notify subscribes to the signals that terminate a program by default, so that they can be
// forwarded. Signals that were ignored at startup, as under nohup, stay ignored. SIGQUIT is ignored
// if SIGINT is: a shell without job control ignores both in background commands, and Go reports
// only SIGINT.
func Notify(signals chan<- os.Signal) {
	hasTerminal()
	if signal.Ignored(unix.SIGINT) {
		signal.Ignore(unix.SIGQUIT)
	}
	for sig := syscall.Signal(1); sig <= signalMax; sig++ {
		if isForwarded(sig) && !signal.Ignored(sig) {
			signal.Notify(signals, sig)
		}
	}
}

// IsInterrupt reports whether sig is a deliberate request to exit, so that repeating it means
// "now". SIGHUP is not: one hangup sends it twice, from the shell and from the kernel.
func IsInterrupt(sig os.Signal) bool {
	return sig == unix.SIGTERM || sig == unix.SIGINT || sig == unix.SIGQUIT
}

// isStop reports whether sig asks the run to end. Without a terminal, SIGHUP means "reload".
func isStop(sig os.Signal) bool { return IsInterrupt(sig) || sig == unix.SIGHUP && hasTerminal() }

// EndsWait reports whether a command must not be started after sig. A service manager sends SIGABRT
// to a service that it has given up on.
func EndsWait(sig os.Signal) bool { return isStop(sig) || sig == unix.SIGABRT }

func isForwarded(sig syscall.Signal) bool {
	switch sig {
	case unix.SIGKILL, unix.SIGSTOP: // cannot be caught
		return false
	case unix.SIGCHLD, unix.SIGCONT, unix.SIGWINCH: // do not terminate
		return false
	case unix.SIGPIPE, unix.SIGURG, unix.SIGPROF: // caused by the runner's connections and the Go runtime
		return false
	case 32, 33, 34: // the C library's
		return false
	default:
		return !slices.Contains(suspendSignals[:], sig)
	}
}

// ParseSignal parses a signal for Command.OnWanted: TERM, SIGTERM, term or 15.
func ParseSignal(text string) (syscall.Signal, error) {
	sig := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG"))
	if n, err := strconv.Atoi(text); err == nil && n > 0 && n <= signalMax {
		sig = syscall.Signal(n)
	}
	switch {
	case sig == 0:
		return 0, errors.New("not a signal: use a name such as TERM or USR1 (see kill -l)")
	case sig == unix.SIGSTOP || slices.Contains(suspendSignals[:], sig):
		return 0, errors.New("a stopped command would keep its lock: use a signal such as TERM or USR1")
	}
	return sig, nil
}

// needsContinue reports whether a stopped command must be resumed to handle sig.
func needsContinue(sig unix.Signal) bool {
	switch sig {
	case unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGABRT, unix.SIGTERM:
		return true
	default:
		return false
	}
}

// jobSignals subscribes to job-control signals and SIGWINCH. stop restores the defaults.
func jobSignals() (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 16)
	signal.Notify(c, unix.SIGCONT, unix.SIGWINCH)
	for _, sig := range suspendSignals {
		if !ignored(sig) {
			signal.Notify(c, sig)
		}
	}
	return c, func() { signal.Stop(c) }
}

// ExitBySignal terminates this process with a signal, without a core dump. If the signal came from
// the terminal, the rest of the process group gets it first, as it would have from the kernel.
// ExitBySignal returns only if the signal does not terminate processes on this system.
func ExitBySignal(sig unix.Signal, fromTerminal bool) {
	disableCoreDump()
	if fromTerminal {
		signalOthers(unix.Getpgrp(), sig)
	}
	raiseDefault(sig)
}
