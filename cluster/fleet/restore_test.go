package fleet

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A restore ends the wait that has made time for it, but not the part that the program's own leases
// need. It also outlasts the lost fleet's own wait, which was the bound of its holds. It reports
// the wait that remains, on any replica.
//
//fault:restore-ends-every-wait
//fault:older-backup-ends-the-first-wait
//fault:restore-forgets-the-fleets-wait
func TestRestoreEndsTheFirstWait(t *testing.T) {
	const bootstrapWait = 100 * time.Second
	for what, c := range map[string]struct {
		ttl     time.Duration
		oldWait time.Duration
		unknown bool // the backup does not state oldWait
		restore admin.Restore
		want    time.Duration
	}{
		"a backup":     {want: 10 * time.Second},
		"a longer TTL": {ttl: 40 * time.Second, want: 40 * time.Second},
		"no backup":    {restore: admin.Restore{NoBackup: true, MinToken: 1}, want: bootstrapWait},

		"an older backup": {unknown: true, want: bootstrapWait},
		"a raised wait":   {oldWait: 30 * time.Second, want: 30 * time.Second},
		"stopped clients": {oldWait: 30 * time.Second, restore: admin.Restore{ClientsStopped: true}, want: 10 * time.Second},
	} {
		t.Run(what, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newTestFleet(t, func(config *Config) { config.BootstrapWait = c.oldWait })
				old := f.start(1)[0]
				var saved bytes.Buffer
				require.NoError(t, old.Admin().SaveSnapshot(f.context(), &saved))
				if c.unknown {
					origin, state, err := backup.Read(&saved)
					require.NoError(t, err)
					origin.BootstrapWaitMS = 0
					require.NoError(t, backup.Write(&saved, origin, state.View()))
				}
				f.crash(old)

				f.config = func(config *Config) { config.BootstrapWait, config.Client.TTL = bootstrapWait, c.ttl }
				began, first, second := time.Now(), f.list(), f.list()
				r, other := f.launch(first), f.launch(second)
				f.awaitWaiting(r, "leases can be valid")
				f.awaitWaiting(other, "leases can be valid")
				if r.status().Leader == r.ID() {
					r = other
				}
				done, err := r.Admin().RestoreSnapshot(f.context(), &saved, c.restore)
				require.NoError(t, err)
				restored := time.Now()
				f.token(r)
				assert.InDelta(t, done.Quiet.Seconds(), time.Since(restored).Seconds(), 3, "the stated wait")
				assert.GreaterOrEqual(t, time.Since(began), c.want)
				assert.Less(t, time.Since(restored), c.want+3*time.Second)
			})
		})
	}
}

//fault:restart-undoes-the-restores-wait
func TestRestoresWaitSurvivesARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newStrictFleet(t, withoutLeaveOnClose)
		old := f.start(1)[0]
		var saved bytes.Buffer
		require.NoError(t, old.Admin().SaveSnapshot(f.context(), &saved))
		f.crash(old)

		config := f.list()
		config.BootstrapWait, config.MinReplicas = time.Hour, 1
		r := f.launch(config)
		f.awaitWaiting(r, "leases can be valid")
		done, err := r.Admin().RestoreSnapshot(f.context(), &saved, admin.Restore{})
		require.NoError(t, err)
		r.kill()

		config.BootstrapWait = 0
		began := time.Now()
		f.token(f.launch(config))
		assert.InDelta(t, done.Quiet.Seconds(), time.Since(began).Seconds(), 6)
	})
}

//fault:restore-fills-a-forgetful-fleet
func TestRestoreNeedsConsentToTheLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil)
		old := f.start(1)[0]
		g, err := old.Client().Mutex("x").Acquire(f.context())
		require.NoError(t, err)
		require.NoError(t, g.Store(f.context(), "v"))
		var saved bytes.Buffer
		require.NoError(t, old.Admin().SaveSnapshot(f.context(), &saved))
		f.crash(old)

		f.isStrict = true
		r := f.start(1)[0]
		_, err = r.Admin().RestoreSnapshot(f.context(), bytes.NewReader(saved.Bytes()), admin.Restore{})
		require.ErrorContains(t, err, "would not be kept")
		_, err = r.Admin().RestoreSnapshot(f.context(), &saved, admin.Restore{Ephemeral: true})
		require.NoError(t, err)
	})
}
