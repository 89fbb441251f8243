package fleet

import (
	"context"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// Nodes recognize elections and jobs by what the real client sends.
func TestStuckLockAlarm(t *testing.T) { bubble.Test(t, testStuckLockAlarm) }

func testStuckLockAlarm(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.Label = c.ID })
	r := f.start(1)[0]
	client := r.Client()
	hung := f.hold(r, "hung")
	f.hold(r, "reentrant")
	f.hold(r, "ticked")
	_, err := election.New(client, "leader", "anna").Campaign(f.context())
	require.NoError(t, err)
	_, err = client.Job("report", job.Spec{}).Start(f.context(), lockapi.StartOptions{})
	require.NoError(t, err)

	waits := []func(context.Context) (any, error){
		func(ctx context.Context) (any, error) { return client.Mutex("hung").Acquire(ctx) },
		func(ctx context.Context) (any, error) {
			return client.Mutex("reentrant").WithReentrantOwner("bob").Acquire(ctx)
		},
		func(ctx context.Context) (any, error) { return election.New(client, "leader", "bob").Campaign(ctx) },
		func(ctx context.Context) (any, error) { return client.Mutex("report").Acquire(ctx) },
		func(ctx context.Context) (any, error) {
			return client.Job("ticked", job.Spec{}).Start(ctx, lockapi.StartOptions{})
		},
	}
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), 21*time.Second)
		var waiting sync.WaitGroup
		for _, wait := range waits {
			waiting.Go(func() {
				_, err := wait(ctx)
				assert.ErrorIs(t, err, context.DeadlineExceeded)
			})
		}
		waiting.Wait()
		cancel()
	}
	series := func() []string {
		time.Sleep(6 * time.Second) // a scrape can reuse a poll
		page := send(t, r, http.MethodGet, "metrics").Body.String()
		return regexp.MustCompile(`lockd_stuck_lock_held_seconds\{.*\}`).FindAllString(page, -1)
	}
	const reentrant = `lockd_stuck_lock_held_seconds{holder="r1",name="reentrant"}`
	assert.Equal(t, []string{`lockd_stuck_lock_held_seconds{holder="r1",name="hung"}`, reentrant}, series())
	f.awaitPage(r, func(p *overview.Page) bool {
		return len(p.Findings) > 1 && p.Findings[len(p.Findings)-1].Check == "stuck-lock"
	})
	require.NoError(t, hung.Release(f.context()))
	assert.Equal(t, []string{reentrant}, series())
}
