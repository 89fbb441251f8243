package lockapi_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// describeJobs says which jobs need attention. It returns "" if it is too early
// for an all-clear, because a run that was stopped is still being retried.
func describeJobs(ctx context.Context, client *lockapi.Client) (string, error) {
	var failing []string
	var found, retrying bool
	for j, err := range client.ListJobs(ctx, "billing/") {
		if err != nil {
			return "", err
		}
		if !j.Judged {
			continue
		}
		found = true
		if j.NeedsAttention || j.Failures > 0 { // a retry is no recovery
			failing = append(failing, j.Name)
		}
		if j.State == job.StateRunning && len(j.Runs) > 1 && j.Runs[1].Result == job.Stopped {
			retrying = true
		}
	}
	switch {
	case !found:
		return "no job found: none has run yet, or the history was lost", nil
	case retrying && len(failing) == 0:
		return "", nil
	}
	return fmt.Sprintf("jobs that need attention: %q", failing), nil
}

// alertOnChange sends a message if other jobs need attention than last time.
// The lock's value records the last message, so only one replica sends it.
func alertOnChange(ctx context.Context, client *lockapi.Client, send func(context.Context, string) error) error {
	const name = "alerts/billing"
	grant, err := client.Mutex(name).Acquire(ctx)
	if err != nil {
		return err
	}
	return grant.Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
		message, err := describeJobs(ctx, client)
		if err != nil || message == "" {
			return err
		}
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(message))) // a value has at most 4 KiB
		if last, err := client.Load(ctx, name); err != nil || last.Value == digest {
			return err
		}
		if err := send(ctx, message); err != nil {
			return err // the next check sends it again
		}
		return grant.Store(ctx, digest)
	})
}

// Alerts without cron: every replica checks the jobs once a minute, with a
// timeout. Unlike "lockd alert", this sends no reminders, reports every change
// of a job that flaps, and notices lost history only until the first job ticks.
func ExampleClient_ListJobs() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)
	send := func(_ context.Context, message string) error {
		_, err := fmt.Println(message)
		return err
	}

	invoices := client.Job("billing/invoices", job.Spec{})
	diskFull := errors.New("disk full")
	for _, result := range []error{diskFull, diskFull, nil} {
		_, _ = invoices.Tick(ctx, func(context.Context, lockapi.Token) error { return result })
		if err := alertOnChange(ctx, client, send); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// jobs that need attention: ["billing/invoices"]
	// jobs that need attention: []
}
