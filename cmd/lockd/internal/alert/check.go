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
	// valuePrefix tells this command's stored value from another program's.
	valuePrefix = "lockd alert "
	// serviceTimeout bounds the wait for the lock, and each later step. It outlasts two other hosts
	// whose commands hang, and ends before cron starts the next check.
	serviceTimeout = 2*(sendTimeout+exitGrace) + 6*time.Second
)

// A reason is why a message is sent.
type reason int

const (
	noNews reason = iota
	firstCheck
	changed
	reminder
)

// run checks the jobs under the lock. It waits for another host's check instead of relying on it:
// that host might be unable to send, and come first every time.
func (f *alertFlags) run(ctx context.Context, b backend.Backend, stderr io.Writer) error {
	client, err := lockapi.New(b, lockapi.Options{Label: session.LabelFor("lockd alert"), Logger: cli.NoLog()})
	if err != nil {
		return err
	}
	defer func() { _ = inTime(ctx, client.Close) }() // otherwise the lock expires
	var grant *lockapi.Grant
	err = inTime(ctx, func(ctx context.Context) (err error) {
		grant, err = client.Mutex(f.name).Acquire(ctx)
		return err
	})
	if errors.Is(err, lockapi.ErrNotAcquired) {
		return cli.Error(cli.ExitNotAcquired, fmt.Errorf("no job was checked: %w", err))
	} else if err != nil {
		return err
	}
	r, why, err := f.check(ctx, client)
	if err != nil || why == noNews {
		return err
	}
	r.describe(f.prefix, why, f.asJSON)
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

// check compares the jobs with the last message. The lock is held.
func (f *alertFlags) check(ctx context.Context, client *lockapi.Client) (*report, reason, error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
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
