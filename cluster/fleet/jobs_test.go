package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// The conformance cases fleet-jobs and fleet-tick read messages, so they do not apply to Go.
func TestJobsAcrossFullRestarts(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testJobsAcrossFullRestarts)
}

func testJobsAcrossFullRestarts(t *testing.T) {
	f := newTestFleet(t, nil)
	r := f.start(1)[0]
	worker := f.worker(r)
	spec := job.Spec{Schedule: job.Every(24 * time.Hour), TZ: "UTC"}
	worker.Job("idle", spec)
	isDeclared := func() bool {
		info, err := r.Client().InspectJob(f.context(), "idle")
		return err == nil && info.Schedule != ""
	}
	kit.WaitFor(t, "the declaration", isDeclared)
	work := func(context.Context, lockapi.Token) error { return nil }

	for range 2 {
		_, err := r.Client().Job("report", spec).Start(f.context(), lockapi.StartOptions{})
		require.NoError(t, err)
		caughtUp := make(chan error, 1)
		go func() {
			_, err := worker.Job("report", spec).CatchUp(t.Context(), work)
			caughtUp <- err
		}()
		kit.WaitFor(t, "the catch-up to wait", func() bool {
			lock, _ := r.Client().Inspect(f.context(), "report")
			return lock.WaiterCount == 1
		})
		f.crash(r)
		config := f.list()
		config.Listen = r.config.Listen
		f.listed = []string{config.Listen}
		r = f.open(config)[0]

		assert.ErrorIs(t, <-caughtUp, lockapi.ErrNotRun)
		kit.WaitFor(t, "the declaration in the new cluster", isDeclared)
	}
}
