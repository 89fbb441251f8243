package fleet

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// lostFleet returns the backup of a fleet that has crashed. It has the value of testFleet.store,
// and a ticket for the lock "parked" that lasts four minutes.
func (f *testFleet) lostFleet() (saved []byte, ticket string) {
	old := f.start(1)[0]
	f.store(old)
	ticket, err := f.hold(old, "parked").Detach(f.context(), 4*time.Minute)
	require.NoError(f.t, err)
	var file bytes.Buffer
	require.NoError(f.t, old.Admin().SaveSnapshot(f.context(), &file))
	f.crash(old)
	return file.Bytes(), ticket
}

// startAwaiting starts n replicas, of which only the last has AwaitBackup, and waits until all say
// that they await a backup. A deployment must be able to finish meanwhile.
func (f *testFleet) startAwaiting(n int) (all []*testReplica) {
	configs := make([]Config, n)
	for i := range configs {
		configs[i] = f.list()
	}
	configs[n-1].AwaitBackup = true
	for _, c := range configs {
		all = append(all, f.launch(c))
	}
	for _, r := range all {
		f.awaitWaiting(r, "lockd snapshot restore")
		kit.WaitFor(f.t, "readiness", func() bool { return r.Ready() == nil })
	}
	return all
}

// However long the operator takes, nothing is granted first. Any replica can take the backup.
//
//fault:founder-decides-on-the-backup
func TestFleetAwaitsABackup(t *testing.T) {
	for name, config := range map[string]func(*Config){"DataDir": withoutLeaveOnClose, "LeaveOnClose": nil} {
		bubble.Run(t, name, func(t *testing.T) {
			f := newTestFleet(t, config)
			saved, ticket := f.lostFleet()
			all := f.startAwaiting(6)
			time.Sleep(time.Minute)
			for _, r := range all {
				assert.ErrorContains(t, r.Health(), "lockd snapshot restore")
				_, err := r.Client().Mutex("x").WithWait(time.Second).Acquire(f.context())
				assert.ErrorContains(t, err, "lockd snapshot restore")
			}
			member := all[slices.IndexFunc(all, func(r *testReplica) bool {
				return r.status().Leader != r.ID() && !r.status().Fleet.Spare
			})]
			_, err := member.Admin().RestoreSnapshot(f.context(), strings.NewReader("no backup"), admin.Restore{})
			require.ErrorIs(t, err, lockapi.ErrInvalid)

			done, err := member.Admin().RestoreSnapshot(f.context(), bytes.NewReader(saved), admin.Restore{})
			require.NoError(t, err)
			assert.Less(t, done.Quiet, 15*time.Second, "the ticket has lengthened the wait")
			f.awaitShape(all, 3, 2)
			for _, r := range all {
				f.requireStored(r)
			}
			f.requireTaken(all[0], "parked")
			_, err = all[0].Client().Resume(f.context(), ticket)
			assert.NoError(t, err)
		})
	}
}

// The wait is in the log, so it outlasts the setting and the replicas that had it.
func TestAwaitingOutlastsARollout(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil)
		saved, _ := f.lostFleet()
		all := f.startAwaiting(3)
		for i, old := range all {
			all[i] = f.launch(f.list())
			kit.WaitFor(t, "readiness", func() bool { return all[i].Ready() == nil })
			f.leave(old)
		}
		assert.ErrorContains(t, all[0].Health(), "lockd snapshot restore")
		_, err := all[0].Admin().RestoreSnapshot(f.context(), bytes.NewReader(saved), admin.Restore{})
		require.NoError(t, err)
		f.requireStored(all[1])
	})
}

func TestAwaitingFleetCanClose(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil)
		f.leave(f.startAwaiting(3)...)
	})
}

// A replica that was scaled away has a log that can be older than the backup. The operator must
// learn which replica is in the way, and how old that log is.
func TestOldDirectoryBesideAnAwaitingFleet(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, withoutLeaveOnClose)
		all := f.start(4)
		f.awaitShape(all, 3, 1)
		f.token(all[3])
		stopped := time.Now()
		f.leave(all[3])
		time.Sleep(time.Minute)
		f.crash(all[:3]...)

		f.config = func(c *Config) { c.LeaveOnClose, c.AwaitBackup = false, true }
		f.listed = []string{all[3].config.Listen}
		old, empty := f.launch(all[3].config), f.launch(f.list())
		f.awaitWaiting(empty, "while a replica has its directory ("+old.config.Listen+")")
		plan, err := old.Admin().Recover(admin.Recovery{DryRun: true})
		require.NoError(t, err)
		assert.WithinDuration(t, stopped, plan.LogEnds, 10*time.Second)
	})
}

// Without a backup, the cluster has all the features of a new one.
func TestAwaitingWithoutABackup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, withoutLeaveOnClose)
		r := f.startAwaiting(3)[0]
		_, err := r.Admin().RestoreSnapshot(f.context(), nil, admin.Restore{NoBackup: true, MinToken: 1})
		require.NoError(t, err)
		assert.Equal(t, api.LevelLatest, r.status().Level)
	})
}

// A restore outlasts the lost fleet's own BootstrapWait, which was the bound of its holds. It
// reports the wait, on any replica.
//
//fault:older-backup-shortens-the-wait
//fault:restore-forgets-the-fleets-wait
func TestWaitAfterARestore(t *testing.T) {
	for what, c := range map[string]struct {
		oldWait, newWait time.Duration
		unknown          bool // the backup does not state oldWait
		restore          admin.Restore
		want             time.Duration
	}{
		"a backup":        {newWait: 40 * time.Second, want: 10 * time.Second},
		"an older backup": {newWait: 40 * time.Second, unknown: true, want: 40 * time.Second},
		"a raised wait":   {oldWait: 30 * time.Second, want: 30 * time.Second},
		"stopped clients": {oldWait: 30 * time.Second, restore: admin.Restore{ClientsStopped: true}},
	} {
		bubble.Run(t, what, func(t *testing.T) {
			f := newTestFleet(t, func(config *Config) { config.BootstrapWait = c.oldWait })
			saved, _ := f.lostFleet()
			file := bytes.NewBuffer(saved)
			if c.unknown {
				origin, state, err := backup.Read(file)
				require.NoError(t, err)
				origin.BootstrapWaitMS = 0
				require.NoError(t, backup.Write(file, origin, state.View()))
			}
			f.config = func(config *Config) { config.BootstrapWait = c.newWait }
			r := f.startAwaiting(2)[1]
			time.Sleep(time.Minute)

			done, err := r.Admin().RestoreSnapshot(f.context(), file, c.restore)
			require.NoError(t, err)
			restored := time.Now()
			f.token(r)
			assert.InDelta(t, done.Quiet.Seconds(), time.Since(restored).Seconds(), 3, "the stated wait")
			assert.GreaterOrEqual(t, time.Since(restored), c.want)
			assert.Less(t, time.Since(restored), c.want+3*time.Second)
		})
	}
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
