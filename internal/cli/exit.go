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
	ExitFailure     = 1
	ExitUsage       = 64
	ExitUnwell      = 65 // doctor has found something to mend
	ExitNotHeld     = 66 // there was nothing to free
	ExitUnavailable = 69 // no node with a leader was found
	ExitSoftware    = 70 // a node stopped because of an error
	ExitLost        = 74 // the lock was lost before the command ended
	ExitNotAcquired = 75 // not acquired in time, since somebody else holds it
	ExitDeadlock    = 76 // the wait would never have ended
	exitForbidden   = 77 // the policy does not allow it
	ExitNoExecute   = 126
	ExitNoCommand   = 127
	exitSignal      = 128 // + n: by signal n
)

// An exitError ends the program with a code. Without err, nothing is printed.
type exitError struct {
	code         int
	err          error
	signal       syscall.Signal // see SignalError; 0 is none
	fromTerminal bool
}

// Error returns an error that ends the program with an exit code. If err is nil, nothing is printed.
func Error(code int, err error) error { return &exitError{code: code, err: err} }

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// Usagef returns the error of a wrong command line.
func Usagef(format string, args ...any) error {
	return Error(ExitUsage, fmt.Errorf(format, args...))
}

// ExitCode returns the exit code of an error. Errors without one are cobra's, about the
// command line.
func ExitCode(err error) int {
	if exit, has := errors.AsType[*exitError](err); has {
		return exit.code
	}
	return ExitUsage
}

// WithExitCode adds the exit code to an error that a command's work ended with.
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
			err = fmt.Errorf("%w: --token-file FILE or LOCKD_TOKEN_FILE=FILE (lockd token makes one), "+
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

// unreachedError says which endpoints did not answer, and what to do about it.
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
		what, hint = "no node was found", "is it running? Give its address with --endpoints or LOCKD_ENDPOINTS"
	}
	if slices.ContainsFunc(e.Endpoints, func(p remote.EndpointError) bool {
		return errors.Is(p.Err, lockapi.ErrOverloaded)
	}) {
		return Error(ExitUnavailable, fmt.Errorf("no node accepts this client: %s", strings.Join(endpoints, ", ")))
	}
	if slices.ContainsFunc(e.Endpoints, func(p remote.EndpointError) bool { return errors.As(p.Err, new(*certs.Problem)) }) {
		hint = "check --ca, --cert and --key"
	}
	if e.Failed() && other >= 0 {
		hint = "another program answers there. For locks in an etcd server, use --backend etcd://" + e.Endpoints[other].Endpoint
	}
	return Error(ExitUnavailable, fmt.Errorf("%s at %s: %s", what, strings.Join(endpoints, ", "), hint))
}

// End prints the error that a command, called by these words, has ended with, and returns the exit code. If that is due to a
// signal, raise ends this process by it.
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
