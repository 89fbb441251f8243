//go:build long

package soak

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
)

// These names are held for the whole run, as they should be, while other clients want them.
const (
	ledThroughout     = "led-throughout"
	ledThroughEtcd    = "led-through-etcd"
	runningThroughout = "running-throughout"
)

// patience is how long the rivals wait. It is too long for an etcd client's try.
const patience = 2 * time.Second

// holdThroughout starts the leaders, the job, and three standbys that queue for heldThroughout.
// The returned function ends the standbys.
func (c *clients) holdThroughout(t *testing.T) (stop func()) {
	_, err := election.New(c.lockd, ledThroughout, "leader").Campaign(t.Context())
	require.NoError(t, err)
	_, err = c.lockd.Job(runningThroughout, job.Spec{}).Start(t.Context(), lockapi.StartOptions{})
	require.NoError(t, err)
	session, err := etcdclient.Session(t.Context(), t.Context(), c.etcd, timeout)
	require.NoError(t, err)
	require.NoError(t, concurrency.NewElection(session, ledThroughEtcd).Campaign(t.Context(), "leader"))

	ctx, cancel := context.WithCancel(t.Context())
	var standbys sync.WaitGroup
	for range 3 {
		standbys.Go(func() {
			if _, err := c.lockd.Mutex(heldThroughout).Acquire(ctx); ctx.Err() == nil {
				t.Errorf("a standby has stopped waiting: %v", err)
			}
		})
	}
	return func() {
		cancel()
		standbys.Wait()
	}
}

// rivals ask for the names that are held throughout, and give up. Their latency is their patience,
// so they are not among the measured workloads.
func (c *clients) rivals() []*workload {
	return []*workload{
		{name: "campaign", perSecond: 0.1, operation: givesUp(func(ctx context.Context, name string) error {
			_, err := election.New(c.lockd, ledThroughout, name).Campaign(ctx)
			return err
		})},
		{name: "tick", perSecond: 0.1, operation: givesUp(func(ctx context.Context, _ string) error {
			_, err := c.lockd.Job(runningThroughout, job.Spec{}).Start(ctx, lockapi.StartOptions{})
			return err
		})},
		{name: "behind-job", perSecond: 0.1, operation: givesUp(func(ctx context.Context, _ string) error {
			return c.mutex(ctx, runningThroughout)
		})},
		{name: "try", perSecond: 0.1, operation: givesUp(func(ctx context.Context, _ string) error {
			_, err := c.lockd.Mutex(heldThroughout).TryAcquire(ctx)
			return err
		})},
		{name: "etcd-campaign", perSecond: 0.1, operation: c.etcdCampaign, mightFail: true},
	}
}

// givesUp returns an operation that succeeds if acquire does not get its lock within patience.
func givesUp(acquire func(context.Context, string) error) func(context.Context, string) error {
	return func(ctx context.Context, name string) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err := acquire(ctx, name)
		if errors.Is(err, lockapi.ErrNotAcquired) || err != nil && ctx.Err() != nil {
			return nil
		}
		return errors.Join(errors.New("the holder did not keep this client out"), err)
	}
}

func (c *clients) etcdCampaign(ctx context.Context, name string) error {
	session, err := etcdclient.Session(ctx, ctx, c.etcd, shortTTL)
	if err != nil {
		return err
	}
	defer session.Orphan()
	return givesUp(concurrency.NewElection(session, ledThroughEtcd).Campaign)(ctx, name)
}

// checkAlarm fails the test if the oldest node reports a stuck lock.
func (c *cluster) checkAlarm(t *testing.T) {
	text, err := c.request(t.Context(), c.oldest, "GET", "/metrics", "", nil)
	require.NoError(t, err)
	require.Contains(t, string(text), `lockd_findings{check="stuck-lock",severity="warning"} `)
	for _, alarm := range regexp.MustCompile(`(?m)^lockd_stuck_lock_held_seconds.*`).FindAll(text, -1) {
		t.Errorf("a false alarm: %s", alarm)
	}
}
