package alert

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// serviceTimeout bounds the wait for the lock, and each later step. It outlasts two other hosts
// whose commands hang, and ends before cron starts the next check.
const serviceTimeout = 2*(sendTimeout+exitGrace) + 6*time.Second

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
	return f.check(ctx, client, grant, func(r *jobsReport) error { return f.send(grant, r, stderr) })
}

func inTime(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	return do(ctx)
}

// check compares the jobs with the last message, and sends the news.
func (f *alertFlags) check(
	ctx context.Context, client *lockapi.Client, grant *lockapi.Grant, send func(*jobsReport) error,
) error {
	last, r, err := f.read(ctx, client)
	if err != nil {
		return err
	}
	store := func(next record) error { // its loss at worst repeats a message
		return inTime(ctx, func(ctx context.Context) error { return grant.StoreEphemeral(ctx, next.value()) })
	}
	next := last.afterCheck(r)
	why := f.reasonToSend(last, r)
	if why == noNews {
		if next.value() == last.value() {
			return nil
		}
		return store(next)
	}
	next.Pending = true
	if err := store(next); err != nil {
		return fmt.Errorf("the message was not sent: %w", err)
	}
	r.describe(f.prefix, why, last, f.asJSON)
	if err := send(r); err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w; the next check sends the message again", f.args[0], err))
	}
	if err := store(next.afterSending(r.now)); err != nil {
		return fmt.Errorf("the message was sent, but might be sent again: %w", err)
	}
	return nil
}

// read returns the record of the last message, and a report on the jobs.
func (f *alertFlags) read(ctx context.Context, client *lockapi.Client) (record, *jobsReport, error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	stored, err := client.Load(ctx, f.name)
	if err != nil {
		return record{}, nil, err
	}
	last, ours := parseRecord(stored.Value)
	if !ours {
		return record{}, nil, cli.Usagef("%q has another program's value: choose a NAME for this alert alone", f.name)
	}
	r, err := newJobsReport(client.ListJobs(ctx, f.prefix), f.failures, last)
	return last, r, err
}

func (f *alertFlags) reasonToSend(last record, r *jobsReport) reason {
	switch {
	case last.Sent == 0:
		return firstCheck
	case last.Pending, last.Digest != r.digest():
		return changed
	case !r.OK && f.repeat > 0 && r.now.Sub(time.Unix(last.Sent, 0)) >= f.repeat:
		return reminder
	}
	return noNews
}
