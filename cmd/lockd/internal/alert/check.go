package alert

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

const (
	// program ends the label of this command's session, and begins its stored value.
	program     = "lockd alert"
	valuePrefix = program + " "
	// serviceTimeout bounds the requests before COMMAND, and again those after it. It outlasts an
	// election, and ends before cron starts the next check.
	serviceTimeout = 30 * time.Second
	// attemptsMax bounds the tries of a lock without a holder. Either that has just released it, as
	// happens when all hosts check at once, or a prefix lock is in the way.
	attemptsMax = 10
)

// A reason is why a message is sent.
type reason int

const (
	noNews reason = iota
	firstCheck
	changed
	reminder
)

// run checks the jobs under the lock, unless another host is doing that.
func (f *alertFlags) run(ctx context.Context, b backend.Backend, stderr io.Writer) error {
	client, err := lockapi.New(b, lockapi.Options{Label: session.LabelFor(program), Logger: cli.NoLog()})
	if err != nil {
		return err
	}
	defer func() { _ = inTime(ctx, client.Close) }() // otherwise the lock expires
	var grant *lockapi.Grant
	var r *report
	var why reason
	err = inTime(ctx, func(ctx context.Context) (err error) {
		if grant, err = f.acquire(ctx, client); grant != nil {
			r, why, err = f.check(ctx, client)
		}
		return err
	})
	if err != nil || why == noNews {
		return err
	}
	r.describe(f.prefix, why)
	if err := f.send(grant, r, stderr); err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w; the next check sends the message again", f.args[0], err))
	}
	// Only now: a crash in between repeats the message instead of losing it.
	err = inTime(ctx, func(ctx context.Context) error { return grant.Store(ctx, valuePrefix+r.digest()) })
	if err != nil {
		return fmt.Errorf("the message was sent, but might be sent again: %w", err)
	}
	return nil
}

func inTime(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	return do(ctx)
}

// acquire tries the lock. It returns neither a grant nor an error if another lockd alert has it.
// Any other holder could silence all hosts, so that is an error.
func (f *alertFlags) acquire(ctx context.Context, client *lockapi.Client) (*lockapi.Grant, error) {
	mutex := client.Mutex(f.name)
	for attempt := 1; ; attempt++ {
		grant, refusal := mutex.TryAcquire(ctx)
		if !errors.Is(refusal, lockapi.ErrNotAcquired) {
			return grant, refusal
		}
		holders, err := mutex.Holders(ctx)
		switch {
		case err != nil:
			return nil, err
		case len(holders) > 0 && strings.HasSuffix(holders[0].Label, "/"+program):
			return nil, nil
		case len(holders) > 0 || attempt == attemptsMax:
			return nil, cli.Error(cli.ExitNotAcquired, fmt.Errorf("no job was checked: %w", refusal))
		}
	}
}

// check compares the jobs with the last message. The lock is held.
func (f *alertFlags) check(ctx context.Context, client *lockapi.Client) (*report, reason, error) {
	r, err := newReport(client.ListJobs(ctx, f.prefix), f.failures)
	if err != nil {
		return nil, noNews, err
	}
	last, err := client.Load(ctx, f.name)
	if err != nil {
		return nil, noNews, err
	}
	switch sent, ours := strings.CutPrefix(last.Value, valuePrefix); {
	case last.Value == "":
		return r, firstCheck, nil
	case !ours:
		return nil, noNews, cli.Usagef("%q has another program's value: choose a NAME for this alert alone", f.name)
	case sent != r.digest():
		return r, changed, nil
	case !r.OK && f.repeat > 0 && last.Age >= f.repeat:
		return r, reminder, nil
	}
	return r, noNews, nil
}
