package main

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
)

const (
	jobName  = "report"
	jobEvery = 3 * time.Second
)

// scheduled runs the job, if it is due, and fails half of the time. Its clients request different
// locks, so only the job's history keeps their runs apart.
func scheduled(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	c.backOff = jobEvery / 10
	lock := client.Mutex(name).WithJob(job.Spec{Name: jobName, Schedule: job.Every(jobEvery), Zone: "UTC"})
	acquire := lock.TryAcquire
	if c.rng.IntN(3) == 0 {
		acquire = lock.Acquire
	}
	grant, err := acquire(ctx)
	if err != nil {
		return nil, err
	}
	c.current.Job, c.current.Slot = jobName, grant.Slot().UnixNano()
	end := job.End{Result: job.OK}
	if c.rng.IntN(2) == 0 {
		end.Result = job.Failed
	}
	return &hold{token: uint64(grant.Token), valid: grant.Valid, lasts: jobEvery / 8, release: func(ctx context.Context) {
		c.current.Succeeded = grant.Finish(ctx, end) == nil && end.Result == job.OK
	}}, nil
}
