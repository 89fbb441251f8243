package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// newStrictFleet is newTestFleet without Config.Ephemeral.
func newStrictFleet(t *testing.T, config func(*Config)) *testFleet {
	f := newTestFleet(t, config)
	f.isStrict = true
	return f
}

// restart ends the cluster of one replica, and starts the next at the same address.
func (f *testFleet) restart(r *testReplica, stop func(...*testReplica)) *testReplica {
	stop(r)
	config := f.list()
	config.Listen = r.config.Listen
	f.listed = []string{config.Listen}
	return f.open(config)[0]
}

func assertNotKept(t *testing.T, err error, what string) {
	t.Helper()
	assert.ErrorIs(t, err, lockapi.ErrUnsupported, what)
	assert.NotErrorIs(t, err, lockapi.ErrUnknown, what)
	assert.Regexp(t, what+".*DataDir.*Ephemeral", err)
}

//fault:fleet-accepts-what-it-forgets
func TestFleetRefusesWhatItWouldForget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newStrictFleet(t, func(c *Config) { c.BootstrapWait = time.Second })
		r := f.start(1)[0]
		ctx, c := f.context(), r.Client()

		_, err := f.worker(r).Mutex("x").Acquire(ctx)
		assertNotKept(t, err, "a TTL of 1m0s")
		_, err = c.Mutex("x").WithMinHold(lockapi.DefaultTTL + 1).Acquire(ctx)
		assertNotKept(t, err, "a min hold")
		assertNotKept(t, holdWithoutSession(ctx, r), "a key")

		grant, err := c.Mutex("x").WithMinHold(lockapi.DefaultTTL).TryAcquire(ctx)
		require.NoError(t, err, "the bound is at least the default TTL")
		within := lockapi.Within(ctx, grant.Chain())
		assertNotKept(t, grant.Store(ctx, "v"), "the value")
		assertNotKept(t, c.StoreWithin(within, "x", "v"), "the value")
		assert.NoError(t, grant.StoreEphemeral(ctx, "v"))
		assert.NoError(t, c.StoreEphemeralWithin(within, "x", "v"))
		assert.NoError(t, grant.Store(ctx, ""), "a deletion")
		plain, err := c.Mutex("y").TryAcquire(ctx)
		require.NoError(t, err)
		_, err = plain.Detach(ctx, time.Second)
		assertNotKept(t, err, "a detached lock")
		assert.NoError(t, plain.Err())
		leadership, err := election.New(c, "leader", "me").Campaign(ctx)
		require.NoError(t, err)
		assert.NoError(t, leadership.Store(ctx, "address"))
	})
}

func TestFleetThatKeepsOrAcceptsTheLoss(t *testing.T) {
	for name, config := range map[string]func(*Config){
		"DataDir":   withoutLeaveOnClose,
		"Ephemeral": func(c *Config) { c.Ephemeral = true },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			f := newStrictFleet(t, config)
			r := f.start(1)[0]
			grant, err := f.worker(r).Mutex("x").WithMinHold(time.Hour).Acquire(f.context())
			require.NoError(t, err)
			assert.NoError(t, grant.Store(f.context(), "v"))
			assert.NoError(t, holdWithoutSession(f.context(), r))
			_, err = f.acquire(f.worker(r), "y").Detach(f.context(), time.Hour)
			assert.NoError(t, err)
		})
	}
}

// Ephemeral accepts a lost history, but not a second attempt.
func TestAloneKeepsTheLimitOnAttempts(t *testing.T) {
	t.Parallel()
	r, err := Open(t.Context(), Config{Alone: true, Ephemeral: true})
	require.NoError(t, err)
	defer r.Close(t.Context())
	spec := job.Spec{Schedule: "@yearly", TZ: "UTC", Window: 400 * 24 * time.Hour, Attempts: 1}
	_, err = r.Client().Job("x", spec).Start(t.Context(), lockapi.StartOptions{})
	assert.ErrorContains(t, err, "might have used its attempts")
}

func TestSettingsThatContradictEachOther(t *testing.T) {
	for field, config := range map[string]func(*Config){
		"Ephemeral":     func(c *Config) { c.Ephemeral, c.LeaveOnClose = true, false },
		"BootstrapWait": func(c *Config) { c.BootstrapWait, c.Client.TTL = 20*time.Second, time.Minute },
	} {
		bubble.Run(t, field, func(t *testing.T) {
			_, err := Open(t.Context(), newStrictFleet(t, config).list())
			var wrong *cluster.ConfigError
			require.ErrorAs(t, err, &wrong)
			assert.Equal(t, field, wrong.Fields[0].Field)
		})
	}
}

func TestFirstWaitCoversTheClientsTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newStrictFleet(t, func(c *Config) { c.Client.TTL = workerTTL })
		r := f.start(1)[0]
		held := f.acquire(f.worker(r), "x")
		f.hold(f.restart(r, f.crash), "x")
		assert.False(t, held.Valid(), "two holders")
	})
}

func TestMinHoldOutlastsACleanRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const minHold = 40 * time.Second
		f := newStrictFleet(t, func(c *Config) { c.BootstrapWait, c.DataDir = minHold, "" })
		r := f.start(1)[0]
		began := time.Now()
		grant, err := r.Client().Mutex("x").WithMinHold(minHold).Acquire(f.context())
		require.NoError(t, err)
		require.NoError(t, grant.Release(f.context()))
		f.hold(f.restart(r, f.leave), "x")
		assert.GreaterOrEqual(t, time.Since(began), minHold)
	})
}

// While a deployment raises the TTL, a new replica waits for the old ones to leave. A deployment
// that lowers it again costs no lock.
func TestDeploymentsThatChangeTheTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newStrictFleet(t, nil)
		old := f.start(1)[0]
		config := f.list()
		config.Client.TTL = workerTTL
		raised := f.open(config)[0]
		time.Sleep(lockapi.DefaultTTL) // its client moves to the leader
		ctx, cancel := context.WithTimeout(t.Context(), lockapi.DefaultTTL)
		defer cancel()
		_, err := raised.Client().Mutex("x").Acquire(ctx)
		assert.ErrorIs(t, err, lockapi.ErrUnavailable)
		assert.ErrorContains(t, err, "refuses Client.TTL")
		f.leave(old)
		f.hold(raised, "x")

		held := f.acquire(f.worker(raised), "y")
		lowered := f.start(1)[0]
		time.Sleep(lockapi.DefaultTTL)
		f.leave(raised)
		time.Sleep(2 * workerTTL)
		assert.NoError(t, held.Err())
		f.requireTaken(lowered, "y")
	})
}

//fault:lost-slot-runs-again
func TestAttemptsHoldAcrossAFullRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil) // Ephemeral does not waive the limit
		r := f.start(1)[0]
		unlimited := job.Spec{Schedule: "@hourly", TZ: "UTC", Window: time.Hour}
		limited := unlimited
		limited.Attempts = 1
		work := func(context.Context, lockapi.Token) error { return nil }
		tick := func(name string, spec job.Spec, wantRun bool) error {
			ran, err := r.Client().Job(name, spec).Tick(f.context(), work)
			assert.Equal(t, wantRun, ran, name)
			return err
		}
		nextSlot := func() { time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour))) }

		nextSlot()
		require.NoError(t, tick("invoices", limited, true))
		r = f.restart(r, f.leave)
		for range 2 { // the first registers the job
			err := tick("invoices", limited, false)
			assert.ErrorIs(t, err, lockapi.ErrNotRun)
			assert.ErrorContains(t, err, "--force")
		}
		info, err := r.Client().InspectJob(f.context(), "invoices")
		require.NoError(t, err)
		require.Len(t, info.Refusals, 1)
		assert.Contains(t, info.Refusals[0].Cause, "attempts are unknown")
		assert.NoError(t, tick("report", unlimited, true))

		ran, err := r.Client().Job("invoices", limited).Force(f.context(), work)
		assert.True(t, ran && err == nil, "forced: %v", err)
		assert.NoError(t, tick("invoices", limited, false), "the slot has succeeded")
		nextSlot()
		assert.NoError(t, tick("invoices", limited, true))
	})
}
