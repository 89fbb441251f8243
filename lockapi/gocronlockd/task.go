package gocronlockd

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"

	"github.com/go-co-op/gocron/v2"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// NewTask returns a task that ticks the named job: see lockapi.Job.Tick. Give gocron the same
// schedule and time zone. The default for spec.Days is gocron's, job.EitherDay. NewTask registers
// the job in the background, so it is late even if it never ticks. It panics if the name or the
// schedule is empty.
//
// The task returns Tick's error, so gocron's listeners see a success if the slot was not due. It
// also logs an error to slog.Default, because gocron discards it. Give each task its own name: a
// second one for a slot gets ErrInvalid.
func NewTask(
	client *lockapi.Client, name string, spec job.Spec, f func(context.Context, lockapi.Token) error,
) gocron.Task {
	if name == "" || spec.Schedule == "" {
		panic("gocronlockd: NewTask needs a name and a job.Spec with a Schedule")
	}
	spec.Days = cmp.Or(spec.Days, job.EitherDay)
	spec.Work = cmp.Or(spec.Work, rand.Text()) // or a second task of that name would never be due
	handle := client.Job(name, spec)
	return gocron.NewTask(func(ctx context.Context) error {
		_, err := handle.Tick(ctx, f)
		if err != nil && ctx.Err() == nil {
			slog.Error("gocronlockd: the job did not succeed", "job", name, "error", err)
		}
		return err
	})
}
