package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// newLaptop returns the configuration of a replica that is Alone, with a key and the default
// directory.
func newLaptop(t *testing.T) (*testFleet, Config) {
	f := newTestFleet(t, func(c *Config) {
		c.Alone, c.Discover, c.MinReplicas = true, nil, 0
		c.BootstrapWait = workerTTL
		c.ID, c.DataDir, c.LeaveOnClose = "", "", false
	})
	return f, f.list()
}

func TestAloneServesWorkersImmediately(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, config := newLaptop(t)
		for start := 1; start <= 2; start++ {
			began := time.Now()
			r := f.launch(config)
			worker := f.worker(r)
			grant := f.acquire(worker, "x")
			assert.Less(t, time.Since(began), time.Second, "virtual time until the first grant of start %d", start)
			f.requireTaken(r, "x")
			require.NoError(t, grant.Release(f.context()))
			require.NoError(t, r.Close(f.context()))
			assert.Equal(t, start, strings.Count(f.log.String(), "exclude no other replica"))
		}
	})
}

// The replica skips a new cluster's wait, so it must not forget a worker that has outlived it.
//
//fault:lone-replica-forgets-its-workers
func TestAloneKeepsAWorkersLockThroughACrash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, config := newLaptop(t)
		r := f.launch(config)
		grant := f.acquire(f.worker(r), "x")
		r.kill()

		r = f.launch(config)
		f.token(r)
		f.requireTaken(r, "x")
		assert.NoError(t, grant.Release(f.context()))
	})
}

// A worker that ignores the end of its cluster still has its lease.
//
//fault:lone-replica-outruns-its-workers
func TestAloneOutwaitsAWorkerThatKeptItsLock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, config := newLaptop(t)
		r := f.launch(config)
		f.acquire(f.worker(r), "x")
		require.NoError(t, r.Close(f.context()))

		began := time.Now()
		f.hold(f.launch(config), "x")
		assert.GreaterOrEqual(t, time.Since(began), workerTTL)
	})
}

func TestAloneListensWhereClientsLook(t *testing.T) {
	assert.Equal(t, "127.0.0.1:7600", (&Config{Alone: true, Key: []byte(testKey)}).listen())
	assert.Equal(t, "127.0.0.1:0", (&Config{Alone: true}).listen())
}

func TestAloneRefusesWhatTheFleetWould(t *testing.T) {
	c := Config{Alone: true, Key: []byte(testKey), Listen: "127.0.0.1:0"}
	c.Client.Require.Detach = true
	_, err := Open(t.Context(), c)
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
}
