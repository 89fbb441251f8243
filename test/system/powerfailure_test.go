//go:build root

package system

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// diskSize has room for the logs and reserves of three nodes.
const diskSize = 200 << 20

// Power fails on all three hosts simultaneously while clients lock and unlock. Afterwards, no token
// is reissued, and a held lock is still held.
func TestPowerFailure(t *testing.T) {
	t.Parallel()
	const names = 16
	c := prepareCluster(t)
	var disks []*volume.Volume
	for _, n := range c.nodes {
		d := volume.Ext4(t, diskSize)
		disks = append(disks, d)
		n.SetFlag("--data-dir", filepath.Join(d.Dir, "data"))
	}
	c.bootAll()
	c.leader()
	_, held, release := c.holdingRun("held", "60s")

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var last [names]atomic.Uint64 // the last acknowledged token
	var given atomic.Int64
	var clients sync.WaitGroup
	for i := range names {
		client := openClient(t, c)
		clients.Go(func() {
			mutex := client.Mutex(fmt.Sprintf("cut%d", i))
			for {
				grant, err := mutex.Acquire(ctx)
				if err != nil {
					return
				}
				last[i].Store(uint64(grant.Token))
				given.Add(1)
				_ = grant.Release(ctx)
			}
		})
	}
	kit.WaitFor(t, "enough grants", func() bool { return given.Load() >= kit.Size[int64](2000, 500) })
	require.NoError(t, c.all().Pause())
	var snapshots []string
	for _, d := range disks {
		snapshot, err := d.Snapshot()
		require.NoError(t, err)
		snapshots = append(snapshots, snapshot)
	}
	c.all().Kill()
	stop()
	clients.Wait()
	for i, d := range disks {
		require.NoError(t, d.Restore(snapshots[i]))
	}
	c.bootAll()
	c.leader()
	if now := c.show("held"); len(now.Holders) != 1 || number(t, now.Holders[0].Token) != held {
		t.Errorf("after the cut %+v, before it was held with token %d", now.Holders, held)
	}
	release()
	client := openClient(t, c)
	for i := range names {
		ctx, done := context.WithTimeout(context.Background(), time.Minute)
		grant, err := client.Mutex(fmt.Sprintf("cut%d", i)).Acquire(ctx)
		done()
		require.NoError(t, err)
		if before := last[i].Load(); uint64(grant.Token) <= before {
			t.Errorf("cut%d: token %d after the cut, a client had %d before", i, grant.Token, before)
		}
	}
	t.Logf("power was cut after %d grants", given.Load())
}

// openClient returns a client whose locks expire soon after an outage.
func openClient(t *testing.T, c *cluster) *lockapi.Client {
	return c.client(t, lockapi.Options{TTL: 5 * time.Second})
}
