package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Exit codes, after BSD's sysexits. Scripts rely on them.
const (
	ExitFailure       = 1
	ExitUsage         = 64
	ExitProblemsFound = 65  // doctor, ok-to-stop or jobs --check found a problem
	ExitNotHeld       = 66  // there was nothing to release or to resume
	ExitUnavailable   = 69  // no node with a leader was found
	ExitSoftware      = 70  // a node stopped because of an error
	ExitNotFreed      = 73  // resumed work has succeeded, but its lock might stay held
	ExitLost          = 74  // the lock was lost before the command ended
	ExitNotAcquired   = 75  // another client held the lock until the timeout
	ExitDeadlock      = 76  // waiting would have deadlocked
	exitForbidden     = 77  // denied by the policy
	ExitTimedOut      = 124 // the command reached its time limit, as with timeout(1)
	ExitNoExecute     = 126
	ExitNoCommand     = 127
	exitSignal        = 128 // plus the signal number
)

// An exitError ends the program with a code. Without err, nothing is printed.
type exitError struct {
	code         int
	err          error
	signal       syscall.Signal // see SignalError; 0 if none
	fromTerminal bool
}

// Error returns an error that ends the program with an exit code. If err is nil, nothing is
// printed.
func Error(code int, err error) error { return &exitError{code: code, err: err} }

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// Usagef returns a usage error.
func Usagef(format string, args ...any) error {
	return Error(ExitUsage, fmt.Errorf(format, args...))
}

// ExitCode returns an error's exit code. Errors without one are cobra's usage errors.
func ExitCode(err error) int {
	if exit, has := errors.AsType[*exitError](err); has {
		return exit.code
	}
	return ExitUsage
}

// WithExitCode attaches the appropriate exit code to a command's error.
func WithExitCode(err error) error {
	var exit *exitError
	var unreached *remote.UnreachedError
	switch {
	case err == nil, errors.As(err, &exit):
		return err
	case errors.As(err, &unreached):
		return unreachedError(unreached)
	case errors.Is(err, lockapi.ErrForbidden):
		if strings.Contains(err.Error(), access.WhoAreYou) {
			err = fmt.Errorf("%w: --auth-token-file FILE or LOCKD_AUTH_TOKEN_FILE=FILE "+
				"(create one with lockd auth-token), or --ca, --cert and --key", err)
		}
		return Error(exitForbidden, err)
	case errors.Is(err, lockapi.ErrInvalid), errors.Is(err, lockapi.ErrUnsupported):
		return Error(ExitUsage, err)
	case errors.Is(err, lockapi.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return Error(ExitUnavailable, err)
	}
	return Error(ExitFailure, err)
}

// A userError is an error with a message for the user instead of its own.
type userError struct {
	text string
	error
}

func (e userError) Error() string { return e.text }
func (e userError) Unwrap() error { return e.error }

// An exactError has no links to remove, and unquoted names that could be taken for some.
type exactError struct{ error }

// Exactf returns an error with an exit code, whose message is printed as it is.
func Exactf(code int, format string, args ...any) error {
	return Error(code, exactError{fmt.Errorf(format, args...)})
}

// unreachedError reports which endpoints did not respond, and what to do about it.
func unreachedError(e *remote.UnreachedError) error {
	return Error(ExitUnavailable, userError{e.Diagnosis(), e})
}

// plain removes the links of an error chain that only a Go programmer needs. It works on the
// message, because part of the chain can come from a node.
func plain(message string) string {
	var kept []string
	links := splitLinks(message)
	for i, link := range links {
		switch link {
		case "lockapi", "cluster", "transport", "remote", "open", "inspect": // packages, and calls without a subject
			if i < len(links)-1 {
				continue
			}
		case context.DeadlineExceeded.Error():
			link = "timed out"
		case context.Canceled.Error():
			link = "interrupted"
		}
		kept = append(kept, link)
	}
	return strings.Join(slices.Compact(kept), ": ")
}

// splitLinks splits a message at each ": " that is not in a quoted name or shell word.
func splitLinks(message string) (links []string) {
	const quoted, shellWord = `"(?:[^"\\]|\\.)*"`, `\B'(?:'\\.'|[^'])*'`
	start := 0
	for _, at := range regexp.MustCompile(quoted+"|"+shellWord+"|: ").FindAllStringIndex(message, -1) {
		if message[at[0]] == ':' {
			links, start = append(links, message[start:at[0]]), at[1]
		}
	}
	return append(links, message[start:])
}

// End prints the final error of the named command and returns the exit code. For a SignalError it
// first calls raise to terminate the process with the signal.
func End(command string, err error, stderr *logqueue.Writer, raise func(sig syscall.Signal, fromTerminal bool)) int {
	if err == nil {
		return 0
	}
	if exit, has := errors.AsType[*exitError](err); has && exit.err == nil {
		if exit.signal != 0 {
			stderr.Flush()
			raise(exit.signal, exit.fromTerminal)
		}
		return exit.code
	}
	program, _, _ := strings.Cut(command, " ")
	message := err.Error()
	if !errors.As(err, new(exactError)) {
		message = plain(message)
	}
	fmt.Fprintln(stderr, program+":", usertext.Message(message))
	if ExitCode(err) == ExitUsage {
		fmt.Fprintf(stderr, "See '%s --help'.\n", command)
	}
	return ExitCode(err)
}
