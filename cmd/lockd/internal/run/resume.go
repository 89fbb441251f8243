package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// ticketSizeMax is how much of its source a ticket can take up. 64 of the longest names need less.
const ticketSizeMax = 64 << 10

// notWithResume lists the flags that --resume excludes, and why.
var notWithResume = []struct{ flags, why string }{
	{"shared permits limit need min-hold mine hold-key", "the ticket says what is held"},
	{"wait max-waiters dry-run", "it tries once, and exits with 75 if another worker has the lock"},
	{"job keep-output schedule every tz window attempts force", "a resumed run is not recorded as a job"},
}

// A resumeFlag is the value of --resume. No message quotes it, because it might be a mistyped
// ticket.
type resumeFlag struct {
	isSet  bool // even to "", as by an unset variable
	source string
	ticket string // see readTicket
}

func (r *resumeFlag) Set(text string) error {
	r.isSet, r.source = true, text
	return nil
}

func (r *resumeFlag) String() string { return "" }
func (r *resumeFlag) Type() string   { return "file" }

func (r *resumeFlag) add(command *cobra.Command) {
	flags := command.Flags()
	flags.Var(r, "resume", "instead of NAME, resume a detached lock; its ticket is in this file, "+
		"or for - the first line of standard input")
	flags.Lookup("resume").Annotations = map[string][]string{cli.TypedOnly: {}} // a nested run would inherit it
}

// parseResume is parse for --resume, which takes no names.
func (f *runFlags) parseResume(words []string, dash int) error {
	switch {
	case dash < 0:
		return cli.Usagef("put -- before the command: lockd run --resume - -- COMMAND [ARG...]")
	case dash > 0:
		return cli.Usagef("--resume takes no NAME, because the ticket has it: lockd run --resume - -- COMMAND [ARG...]")
	case len(words) == 0:
		return cli.Usagef("missing COMMAND after --")
	}
	f.args = words
	return nil
}

// readTicket checks the other flags, and then puts the ticket's names into the request.
func (f *runFlags) readTicket(given func(flag string) bool, stdin io.Reader) error {
	if !f.resume.isSet {
		return nil
	}
	for _, group := range notWithResume {
		for flag := range strings.FieldsSeq(group.flags) {
			// LOCKD_HOLD_KEY reaches all of a pipeline's runs.
			if given(flag) && (flag != "hold-key" || f.by.Key != os.Getenv(cli.Variable(flag))) {
				return cli.Usagef("--resume cannot be combined with --%s or %s: %s", flag, cli.Variable(flag), group.why)
			}
		}
	}
	text, err := f.resume.read(stdin)
	if err != nil {
		return cli.Usagef("--resume: %w", err)
	}
	t, err := ticket.Parse(text)
	if err != nil {
		return cli.Usagef("--resume: %w", err)
	}
	f.resume.ticket, f.request.resumes = text, t.Specs
	for _, spec := range t.Specs {
		f.request.names = append(f.request.names, spec.Name)
	}
	return nil
}

func (r *resumeFlag) read(stdin io.Reader) (string, error) {
	if r.source == "-" {
		return readLine(stdin)
	}
	file, err := os.Open(r.source)
	if err != nil && ticket.OccursIn(r.source) {
		return "", errors.New("other users can see a ticket in a command line: " +
			"pass it on standard input with --resume -, or name a file that has it")
	}
	var text []byte
	if err == nil {
		defer file.Close()
		text, err = io.ReadAll(io.LimitReader(file, ticketSizeMax))
	}
	if failure, is := errors.AsType[*fs.PathError](err); is {
		err = fmt.Errorf("cannot read the ticket's file: %w", failure.Err)
	}
	return string(text), err
}

// readLine reads one byte at a time, which leaves the rest of a pipe to the command.
func readLine(from io.Reader) (string, error) {
	var line []byte
	for next := make([]byte, 1); len(line) < ticketSizeMax; line = append(line, next[0]) {
		_, err := io.ReadFull(from, next)
		if errors.Is(err, io.EOF) || err == nil && next[0] == '\n' {
			break
		}
		if err != nil {
			return "", fmt.Errorf("cannot read the ticket: %w", err)
		}
	}
	return string(line), nil
}

// resumeLock is acquireLocks for --resume.
func (f *runFlags) resumeLock(ctx context.Context, b backend.Backend, client *lockapi.Client) (*lockapi.Grant, error) {
	ctx, cancel := context.WithTimeout(session.WithResumer(ctx, f.request.who, f.request.why), f.ConnectTimeout())
	defer cancel()
	grant, err := client.Resume(ctx, f.resume.ticket)
	switch {
	case errors.Is(err, lockapi.ErrHoldEnded):
		return nil, cli.Error(cli.ExitNotHeld, fmt.Errorf("%s: %w", f.request, lockapi.ErrHoldEnded))
	case errors.Is(err, lockapi.ErrNotAcquired) && !f.quiet:
		return nil, cli.Error(int(f.busyExit),
			fmt.Errorf("%s: not acquired: another worker has resumed it; retry later", f.request))
	}
	return grant, f.acquireError(b, err, f.ConnectTimeout())
}

// resumedEnd adjusts how a resumed command has ended, so that the run exits with 0 only if it frees
// the lock. A queue would otherwise drop a message whose hold waits for a redelivery.
func resumedEnd(grant *lockapi.Grant, result child.Result, end job.End) (child.Result, job.End) {
	switch {
	case result.Lost, end.Result == job.OK && !grant.Valid():
		result.Lost, end.Result = true, job.Interrupted
	case end.Result != job.OK && result.Code == 0:
		result.Code = 128 + int(syscall.SIGTERM)
	}
	return result, end
}
