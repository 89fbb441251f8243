package gocronlockd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/go-co-op/gocron/v2"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// NewTask returns a task that calls f under the mutex spec.Name, if the current slot of
// spec.Schedule is due, and records its error or panic. Give gocron the same schedule and zone.
// The default for spec.Days is gocron's, job.EitherDay. NewTask registers the job in the
// background, so it is late even if it never ticks. It panics if the name or the schedule is empty.
//
// Instead of ErrNotDue, the task returns nil, so gocron's listeners see a success. Otherwise it
// returns the result of lockapi.Mutex.Do, such as ErrNotAcquired after the window of a slot that
// has not succeeded. After ErrUnknown, the slot might run again. It also logs an error to
// slog.Default, because gocron discards it. Give each task its own name: a second one for a slot
// gets ErrInvalid, unless it has spec.CatchUp.
func NewTask(client *lockapi.Client, spec job.Spec, f func(context.Context, lockapi.Token) error) gocron.Task {
	if spec.Name == "" || spec.Schedule == "" {
		panic("gocronlockd: NewTask needs a job.Spec with a Name and a Schedule")
	}
	spec.Days = cmp.Or(spec.Days, job.EitherDay)
	mutex := client.Mutex(spec.Name).WithJob(spec)
	if !spec.CatchUp {
		mutex = client.OneShot().Distinct(mutex) // ErrNotDue would hide a second task of that name
	}
	return gocron.NewTask(func(ctx context.Context) error {
		grant, err := mutex.Acquire(ctx) // apart from Do, because f's error can match ErrNotDue too
		if errors.Is(err, lockapi.ErrNotDue) {
			return nil
		}
		if err == nil {
			err = grant.Do(ctx, f)
		}
		if err != nil && ctx.Err() == nil {
			slog.Error("gocronlockd: the job did not succeed", "job", spec.Name, "error", err)
		}
		return err
	})
}
