package fleet

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

//fault:mounted-handler-is-public
func TestHandlerShowsOnlyProbes(t *testing.T) { bubble.Test(t, testHandlerShowsOnlyProbes) }

func testHandlerShowsOnlyProbes(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.PublicHandler = false })
	replica := f.start(1)[0]
	for _, path := range []string{"readyz", "healthz"} {
		require.Equal(t, http.StatusOK, send(t, replica, http.MethodGet, path).Code, path)
	}
	for _, path := range []string{"", "metrics", "ui", "v1/locks", "v1/locks/x", "v1/jobs", "v1/overview", "v1/backup"} {
		refusal := send(t, replica, http.MethodGet, path)
		require.Equal(t, http.StatusForbidden, refusal.Code, path)
		require.Contains(t, refusal.Body.String(), "PublicHandler", path)
	}
}

// Every replica whose discovery lists only itself would otherwise grant every lock.
//
//fault:lone-replica-forms
func TestLoneReplicaWaits(t *testing.T) { bubble.Test(t, testLoneReplicaWaits) }

func testLoneReplicaWaits(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.MinReplicas = 0 })
	lone := f.launch(f.list())
	_, err := lone.Admin().Recover(admin.Recovery{}) // it names no dead host
	require.NoError(t, err)
	waiting, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = lone.Client().Mutex("x").Acquire(waiting)
	require.ErrorContains(t, err, "MinReplicas: 1")
	require.ErrorContains(t, lone.Health(), "MinReplicas: 1")
	f.launch(f.list())
	f.token(lone)
}

// recoverAlone starts a replica whose only peer is dead, and says so for a minute. It returns how
// many replicas the plan needs.
func (f *testFleet) recoverAlone() (survivor *testReplica, needed int) {
	dead, survivor := f.list(), f.launch(f.list())
	plan, err := survivor.Admin().Recover(admin.Recovery{Dead: dead.Listen, DryRun: true})
	require.NoError(f.t, err)
	for range 60 {
		_, err = survivor.Admin().Recover(admin.Recovery{Dead: dead.Listen})
		require.NoError(f.t, err)
		time.Sleep(time.Second)
	}
	return survivor, plan.MinReplicas
}

func TestRecoveryWaivesTheDefaultMinimum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, func(c *Config) { c.MinReplicas = 0 })
		survivor, needed := f.recoverAlone()
		require.Equal(t, 1, needed)
		f.token(survivor)
		survivor.kill()
		f.token(f.launch(survivor.config))
	})
}

func TestRecoveryKeepsAChosenMinimum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		survivor, needed := newTestFleet(t, func(c *Config) { c.MinReplicas = 2 }).recoverAlone()
		require.Equal(t, 2, needed)
		require.ErrorContains(t, survivor.Health(), "found 1 of the 2")
	})
}

func TestOpenRefusesAnotherBackend(t *testing.T) {
	c := Config{Join: []string{"127.0.0.1:1"}, Key: []byte(testKey)}
	t.Setenv("LOCKD_BACKEND", "redis://:secret@127.0.0.1:1")
	_, err := Open(t.Context(), c)
	require.ErrorContains(t, err, "LOCKD_BACKEND")
	require.NotContains(t, err.Error(), "secret")
	require.NoError(t, (&Config{Alone: true}).validate(), "no worker shares its locks")
	require.ErrorContains(t, (&Config{Alone: true, Key: c.Key}).validate(), "LOCKD_BACKEND")
	t.Setenv("LOCKD_BACKEND", "lockd://127.0.0.1:1")
	require.NoError(t, c.validate())
}
