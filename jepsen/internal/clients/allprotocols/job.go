package main

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

const (
	jobName  = "report"
	jobEvery = 3 * time.Second
)

// errNoRequest means that the job's history turned a tick away. Its lock can then stay free, so the
// tick must not be recorded as a request for it.
var errNoRequest = errors.New("the tick did not request its lock")

// scheduled runs the job, if it is due, and fails half of the time. Its clients request different
// locks, so only the job's history keeps their runs apart.
func scheduled(ctx context.Context, c *client, name string) (*hold, error) {
	client, err := c.native()
	if err != nil {
		return nil, err
	}
	c.backOff = jobEvery / 10
	report := client.Job(jobName, job.Spec{Schedule: job.Every(jobEvery), TZ: "UTC"}).WithLocks(lockapi.Exclusive(name))
	waits := c.rng.IntN(3) == 0
	grant, err := report.Start(ctx, lockapi.StartOptions{Try: !waits})
	if isTurnedAway(err, waits) {
		return nil, errNoRequest
	}
	if err != nil {
		return nil, err
	}
	c.current.Job, c.current.Slot = jobName, grant.Slot().UnixNano()
	end := job.End{Result: job.OK}
	if c.rng.IntN(2) == 0 {
		end.Result = job.Failed
	}
	lasts := jobEvery / 8
	if c.rng.IntN(6) == 0 { // only a run that outlasts its slot can meet the next slot's
		lasts = 3 * jobEvery / 2
	}
	return &hold{token: uint64(grant.Token), valid: grant.Valid, lasts: lasts, release: func(ctx context.Context) {
		c.current.Succeeded = grant.Finish(ctx, end) == nil && end.Result == job.OK
	}}, nil
}

// isTurnedAway reports whether a tick can have failed because of its job, instead of its lock.
//
// s1 runs slot 1 under lock a, and outlasts it. s2 ticks for slot 2 under lock b, which is free.
// The service refuses s2 immediately, even if it is willing to wait. The verdict is the same as
// after a wait in b's queue, but that wait would have lasted until the end of the window.
func isTurnedAway(err error, waits bool) bool {
	refusal, is := errors.AsType[*lockapi.TickError](err)
	if !is {
		return false
	}
	return !waits || errors.Is(err, backend.ErrNotDue) || time.Now().Before(refusal.Deadline)
}
