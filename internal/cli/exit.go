package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/certs"
)

// Exit codes, after BSD's sysexits. Scripts rely on them.
const (
	ExitFailure       = 1
	ExitUsage         = 64
	ExitProblemsFound = 65 // doctor found a problem
	ExitNotHeld       = 66 // there was nothing to release
	ExitUnavailable   = 69 // no node with a leader was found
	ExitSoftware      = 70 // a node stopped because of an error
	ExitLost          = 74 // the lock was lost before the command ended
	ExitNotAcquired   = 75 // another client held the lock until the timeout
	ExitDeadlock      = 76 // waiting would have deadlocked
	exitForbidden     = 77 // denied by the policy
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
			err = fmt.Errorf("%w: --token-file FILE or LOCKD_TOKEN_FILE=FILE (create one with lockd token), "+
				"or --ca, --cert and --key", err)
		}
		return Error(exitForbidden, err)
	case errors.Is(err, lockapi.ErrInvalid), errors.Is(err, lockapi.ErrUnsupported):
		return Error(ExitUsage, err)
	case errors.Is(err, lockapi.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return Error(ExitUnavailable, err)
	}
	return Error(ExitFailure, err)
}

// unreachedError reports which endpoints did not respond, and what to do about it.
func unreachedError(e *remote.UnreachedError) error {
	endpoints := make([]string, len(e.Endpoints))
	for i, p := range e.Endpoints {
		if endpoints[i] = p.Endpoint; p.Err != nil {
			endpoints[i] += " (" + p.Err.Error() + ")"
		}
	}
	other := slices.IndexFunc(e.Endpoints, func(p remote.EndpointError) bool {
		return p.Err != nil && strings.Contains(p.Err.Error(), "unknown service")
	})
	up := max(0, slices.IndexFunc(e.Endpoints, func(p remote.EndpointError) bool { return p.Err == nil }))
	what, hint := "no node with a leader was found", "run lockd status --endpoints "+e.Endpoints[up].Endpoint
	if e.Failed() {
		what, hint = "no node was found", "is it running? Set its address with --endpoints or LOCKD_ENDPOINTS"
	}
	if slices.ContainsFunc(e.Endpoints, func(p remote.EndpointError) bool {
		return errors.Is(p.Err, lockapi.ErrOverloaded)
	}) {
		return Error(ExitUnavailable, fmt.Errorf("no node accepts this client: %s", strings.Join(endpoints, ", ")))
	}
	if slices.ContainsFunc(e.Endpoints, func(p remote.EndpointError) bool {
		return errors.As(p.Err, new(*certs.Problem))
	}) {
		hint = "check --ca, --cert and --key"
		if e.Failed() {
			what = "cannot connect securely to a node"
		}
	}
	if e.Failed() && other >= 0 {
		hint = "that is not a lockd node; for an etcd server, use --backend etcd://" + e.Endpoints[other].Endpoint
	}
	return Error(ExitUnavailable, fmt.Errorf("%s at %s: %s", what, strings.Join(endpoints, ", "), hint))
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
	fmt.Fprintln(stderr, "lockd:", PrintableLines(err.Error()))
	if ExitCode(err) == ExitUsage {
		fmt.Fprintf(stderr, "See '%s --help'.\n", command)
	}
	return ExitCode(err)
}
